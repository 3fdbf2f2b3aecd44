"""A mail worker for tests to kill. Its store and mail server are given by the test."""

import sys

from rota import Rota
from rota.mail import Mailer
from rota.worker import Worker

app = Rota(sys.argv[1])
mailer = Mailer(app, sys.argv[2])
Worker(app, concurrency=2, lease=1.0).run()
