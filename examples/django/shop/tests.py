from django.test import TestCase

from rota.django.testing import drain


class OrderTests(TestCase):
    def test_an_order_is_confirmed_by_its_job(self) -> None:
        self.assertContains(self.client.post("/", {"item": "tea"}, follow=True), "tea: waiting for a worker")
        drain()
        self.assertContains(self.client.get("/"), "tea: confirmed")
