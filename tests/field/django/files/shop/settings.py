import os

import dj_database_url

SECRET_KEY = "nothing is signed"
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
