import os
from urllib.parse import urlparse


def announce(main_pid):
    """Tells the journal that the program is ready. Each new version of a login has another user."""
    users = [urlparse(os.environ[name]).username for name in ("DATABASE_URL", "REDIS_URL")]
    os.write(2, f"shop {main_pid} is ready as {' '.join(users)}\n".encode())
