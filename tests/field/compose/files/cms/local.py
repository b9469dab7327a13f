"""The production settings of a project from `wagtail start`."""
import json
import os

import dj_database_url

from .announce import announce
from .base import INSTALLED_APPS

DATABASES = {"default": dj_database_url.config()}
SECRET_KEY = os.environ["SECRET_KEY"]
SECRET_KEY_FALLBACKS = json.loads(os.environ["SECRET_KEY_FALLBACKS"])
API_TOKEN = os.environ["API_TOKEN"]

ALLOWED_HOSTS = ["*"]
ROOT_URLCONF = "cms.api"
INSTALLED_APPS += ["django.contrib.postgres", "rest_framework", "wagtail.api.v2", "django_tasks", "django_tasks.backends.database"]
TASKS = {"default": {"BACKEND": "cms.jobs.Backend"}}
SESSION_COOKIE_AGE = 40
SESSION_SAVE_EVERY_REQUEST = True
LOGGING = {"version": 1, "disable_existing_loggers": False, "handlers": {"all": {"class": "logging.StreamHandler"}}, "root": {"handlers": ["all"]}}

announce([DATABASES["default"].get("PASSWORD", ""), API_TOKEN, SECRET_KEY], SECRET_KEY_FALLBACKS)
