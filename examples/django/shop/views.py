from django.db import transaction
from django.forms import modelform_factory
from django.http import HttpRequest, HttpResponse
from django.shortcuts import redirect, render

from shop.models import Order
from shop.tasks import confirm_order

OrderForm = modelform_factory(Order, fields=["item"])


def orders(request: HttpRequest) -> HttpResponse:
    form = OrderForm(request.POST or None)
    if form.is_valid():
        with transaction.atomic():  # the order and its job commit together
            confirm_order.enqueue(form.save().pk)
        return redirect("orders")
    return render(request, "shop/orders.html", {"form": form, "orders": Order.objects.order_by("-pk")})
