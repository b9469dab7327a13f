import os

from celery import Celery, signals
from django.db import connection

from .announce import announce

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "shop.settings")
app = Celery("shop")
app.config_from_object("django.conf:settings", namespace="CELERY")


@app.task
def ship(order):
    with connection.cursor() as cursor:
        cursor.execute("update orders set shipped = true where id = %s", [order])


@signals.worker_ready.connect
def on_ready(**_):
    announce(os.getpid())
