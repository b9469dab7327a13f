import redis
from django.conf import settings
from django.db import connection
from django.http import HttpResponse
from django.urls import path

from .celery import ship


def ask(statement):
    with redis.Redis.from_url(settings.REDIS_URL) as cache, connection.cursor() as cursor:
        cache.incr("requests")
        cursor.execute(statement)
        return cursor.fetchone()[0]


def order(request):
    number = ask("insert into orders default values returning id")
    ship.delay(number)
    return HttpResponse(number)


def login(request):
    request.session["name"] = request.GET["name"]
    return HttpResponse()


urlpatterns = [
    path("login", login),
    path("me", lambda request: HttpResponse(status=200 if "name" in request.session else 401)),
    path("browse", lambda request: HttpResponse(ask("select max(id) from orders"))),
    # Slow, so that restarts meet running requests.
    path("report", lambda request: HttpResponse(ask("select pg_sleep(0.4)"))),
    path("order", order),
]
