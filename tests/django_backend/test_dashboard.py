"""The dashboard inside a Django project."""

from __future__ import annotations

from pathlib import Path

import pytest

from django_backend.user_project import WITH_ADMIN, backend, python, sqlite

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("interface", ["wsgi", pytest.param("asgi", marks=pytest.mark.slow)])
def test_permissions_control_viewing_and_retrying_a_failed_task(interface: str, tmp_path: Path) -> None:
    schedules = {"nightly": {"task": "bakery.tasks.count", "cron": "0 3 1 1 *"}}
    output = python(
        tmp_path,
        "-m",
        "bakery.browse",
        interface,
        DATABASES={"default": sqlite(tmp_path, ATOMIC_REQUESTS=True)},
        TASKS=backend(schedules=schedules, dashboard={"title": "Bakery jobs"}),
        **WITH_ADMIN,
    )
    assert output.startswith("SUCCESSFUL\n")


TEST_CLIENT = """
import django
django.setup()
from django.contrib.auth.models import User
from django.core.management import call_command
from django.test import Client
from bakery.tasks import add

call_command("migrate", verbosity=0)
client = Client(headers={"host": "bakery.example.com", "origin": "http://bakery.example.com"})
client.force_login(User.objects.create_superuser("admin"))
result = add.enqueue(1, 2)
response = client.post("/öps/rota/jobs/change", {"action": "cancel", "id": result.id})
result.refresh()
print(response.status_code, result.status)

import re
from rota.django import app
task = add.module_path
assert client.post("/öps/rota/jobs/new", {"task": task}).status_code == 400
names = re.findall(r'name="(arg-\\w+)"', client.get("/öps/rota/jobs/new", {"task": task}).content.decode())
new = client.post("/öps/rota/jobs/new", {"task": task, **dict.fromkeys(names, "4")})["Location"].rpartition("/")[2]
assert client.post("/öps/rota/jobs/arguments", {"id": result.id, "claim": 0, names[0]: "40"}).status_code == 303
app.drain()
print([add.get_result(id).return_value for id in (new, result.id)])

client.logout()
for page in ("http://bakery.example.com/%C3%B6ps/rota/jobs?state=failed", "http://other.example/"):
    print(client.post("/öps/rota/jobs/change", headers={"referer": page}).url.partition("/rota/")[2])
client.force_login(User.objects.get(username="admin"))
assert "Your last action was not carried out" in client.get("/öps/rota/jobs").text
"""


def test_an_action_works_through_djangos_test_client(tmp_path: Path) -> None:
    output = python(tmp_path, "-c", TEST_CLIENT, DATABASES={"default": sqlite(tmp_path)}, **WITH_ADMIN)
    assert output.startswith("303 FAILED\n[8, 42]\njobs%3Fstate%3Dfailed\njobs/change\n")
    assert "user 'admin'" in output


FAILED_JOB = """
import django, html
django.setup()
from django.contrib.auth.models import User
from django.core.management import call_command
from django.test import Client
from bakery.tasks import add
from rota.django import app

call_command("migrate", verbosity=0)
client = Client(headers={"host": "bakery.example.com"})
client.force_login(User.objects.create_superuser("admin"))
id = add.enqueue(42, "x").id
app.drain()
print(html.unescape(client.get(f"/öps/rota/jobs/{id}").content.decode()))
call_command("rota", "jobs", "show", id)
"""


def test_a_job_has_named_arguments_and_advice_that_works_in_the_project(tmp_path: Path) -> None:
    tasks = backend(defaults={"max_attempts": 1})
    output = python(tmp_path, "-c", FAILED_JOB, DATABASES={"default": sqlite(tmp_path)}, TASKS=tasks, **WITH_ADMIN)
    assert "<code>python manage.py rota jobs retry " in output
    assert "next       python manage.py rota jobs retry " in output
    assert '"a"</span>' in output
    assert "a = 42" in output
    assert [text for text in ('"*"', "rota.parameters", 'id="context"') if text in output] == []


WITHOUT_EXTRA = """
import sys
sys.modules.update(werkzeug=None, jinja2=None, a2wsgi=None)

import django
django.setup()
from django.contrib.auth.models import User
from django.core.management import call_command
from django.test import Client, override_settings

call_command("migrate", verbosity=0, skip_checks=False)
client = Client(headers={"host": "bakery.example.com"})
with override_settings(LOGIN_URL="/sign-in/"):
    print(client.get("/öps/rota/").url)
client.force_login(User.objects.create_superuser("admin"))
response = client.get("/öps/rota/")
print(response.status_code, response.text)

from django.contrib import admin
class Unmounted:
    urlpatterns = [django.urls.path("admin/", admin.site.urls)]
with override_settings(ROOT_URLCONF=Unmounted):
    print("rota/job" in client.get("/admin/").text, client.get("/admin/rota/job/").status_code)
"""


def test_a_project_works_without_the_dashboard_extra_or_its_urls(tmp_path: Path) -> None:
    output = python(tmp_path, "-c", WITHOUT_EXTRA, DATABASES={"default": sqlite(tmp_path)}, **WITH_ADMIN)
    login, missing, _, unmounted = output.splitlines()[:4]
    assert login.startswith("/sign-in/?next=")
    assert missing.startswith("501 ")
    assert "pip install 'rota[dashboard]'" in missing
    assert unmounted == "False 404"


def test_the_system_checks_name_invalid_dashboard_options(tmp_path: Path) -> None:
    script = "import django; django.setup(); from django.core import checks; print(*checks.run_checks(), sep='\\n')"
    tasks = backend(dashboard={"titel": "Bakery", "refresh": 0})
    unknown, invalid = python(tmp_path, "-c", script, DATABASES={"default": sqlite(tmp_path)}, TASKS=tasks).splitlines()
    assert "'titel'" in unknown
    assert "['dashboard'] is invalid: refresh=0" in invalid


WITHOUT_AUTH = """
import django
django.setup()
from django.core.exceptions import ImproperlyConfigured
from django.core.management import call_command
from django.test import Client
from rota.django import app

call_command("migrate", verbosity=0, skip_checks=False)
print(*app.drain())
try:
    Client(headers={"host": "bakery.example.com"}).get("/öps/rota/")
except ImproperlyConfigured as error:
    print(error)
"""


def test_without_the_auth_app_tasks_run_and_the_dashboard_stays_closed(tmp_path: Path) -> None:
    output = python(tmp_path, "-c", WITHOUT_AUTH, DATABASES={"default": sqlite(tmp_path)})
    assert output.startswith("ran bakery.tasks.add\nrota.django.urls needs Django's login")


SECOND_FACTOR = """
import django
django.setup()
from django.contrib import admin
from django.contrib.auth.models import Permission, User
from django.core.management import call_command
from django.test import Client, override_settings
from django.urls import include, path

call_command("migrate", verbosity=0)
member = User.objects.create_user("member")
member.user_permissions.add(Permission.objects.get(codename="view_job"))
root = User.objects.create_superuser("root")

class TwoFactorSite(admin.AdminSite):
    def has_permission(self, request):
        return super().has_permission(request) and "verified" in request.COOKIES

def visit(site, **kwargs):
    class Urls:
        urlpatterns = [path("admin/", site.urls), path("rota/", include("rota.django.urls"), kwargs)]
    statuses = []
    with override_settings(ROOT_URLCONF=Urls):
        for user, cookies in ((member, {}), (root, {}), (root, {"verified": "yes"})):
            client = Client(headers={"host": "bakery.example.com"})
            client.force_login(user)
            client.cookies.load(cookies)
            statuses.append(client.get("/rota/jobs").status_code)
    print(*statuses)

visit(admin.site)
visit(TwoFactorSite(name="secure"))
visit(TwoFactorSite(name="secure"), admin_sites=[])
admin.site.__class__ = TwoFactorSite
visit(admin.site)
"""


def test_the_dashboard_refuses_whom_the_admins_own_rule_refuses(tmp_path: Path) -> None:
    output = python(tmp_path, "-c", SECOND_FACTOR, DATABASES={"default": sqlite(tmp_path)}, **WITH_ADMIN)
    assert output.splitlines() == ["200 200 200", "302 302 200", "200 200 200", "302 302 200"]
