import json
import os

import dj_database_url

SECRET_KEY = os.environ["SECRET_KEY"]
SECRET_KEY_FALLBACKS = json.loads(os.environ.get("SECRET_KEY_FALLBACKS", "[]"))
MIDDLEWARE = ["django.contrib.sessions.middleware.SessionMiddleware"]
SESSION_ENGINE = "django.contrib.sessions.backends.signed_cookies"
SESSION_SAVE_EVERY_REQUEST = True
ALLOWED_HOSTS = ["*"]
ROOT_URLCONF = "shop.urls"
# Each request logs in again, so a login that is disabled too early fails at once.
DATABASES = {"default": dj_database_url.config(conn_max_age=0)}
REDIS_URL = CELERY_BROKER_URL = os.environ["REDIS_URL"]
LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"console": {"class": "logging.StreamHandler"}},
    "root": {"handlers": ["console"], "level": "ERROR"},
}
