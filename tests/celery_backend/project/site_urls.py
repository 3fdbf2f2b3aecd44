"""The URLs of `django_site`, and a task that a worker finds only because Django's checks import them."""

from django_site import app

urlpatterns = []


@app.task(name="receipt")
def receipt(order):
    from django_celery_beat.models import PeriodicTask

    assert PeriodicTask.objects.filter(name="receipt").exists()
