import uuid

from django_tasks.backends.base import BaseTaskBackend
from django_tasks.backends.database import DatabaseBackend


class Backend(DatabaseBackend):
    """Wagtail creates the backend before Django has its models, and the constructor of django-tasks 0.11 needs them."""

    def __init__(self, alias, params):
        BaseTaskBackend.__init__(self, alias, params)
        self.id_function = uuid.uuid4
