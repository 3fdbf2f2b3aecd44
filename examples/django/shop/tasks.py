import django

from shop.models import Order

if django.VERSION >= (6, 0):
    from django.tasks import task
else:
    from django_tasks import task


@task
def confirm_order(order_id: int) -> None:
    """Safe to repeat, as a job must be: it runs again if its worker dies."""
    Order.objects.filter(pk=order_id).update(confirmed=True)
