"""Wagtail's API for pages, only for callers with the token."""
from django.conf import settings
from django.urls import include, path
from django.utils.crypto import constant_time_compare
from rest_framework.permissions import BasePermission
from wagtail.api.v2.router import WagtailAPIRouter
from wagtail.api.v2.views import PagesAPIViewSet


class HasToken(BasePermission):
    def has_permission(self, request, view):
        return constant_time_compare(request.headers.get("Authorization", ""), f"Bearer {settings.API_TOKEN}")


class Pages(PagesAPIViewSet):
    permission_classes = [HasToken]


router = WagtailAPIRouter("wagtailapi")
router.register_endpoint("pages", Pages)
urlpatterns = [path("api/", router.urls), path("", include("cms.urls"))]
