"""Keeps notes in Redis under Fernet keys. MultiFernet encrypts with the first key, and decrypts with all."""

import os
import sys

from cryptography.fernet import Fernet, MultiFernet
from flask import Flask
from redis import Redis

keys = MultiFernet([Fernet(key) for key in os.environ["FERNET_KEY"].split(",")])
store = Redis("control")
app = Flask(__name__)


@app.get("/")
def add_note() -> str:
    """Also reads the oldest notes and the newest ones, which the other host may have written."""
    store.rpush("notes", keys.encrypt(b"a note"))
    for note in store.lrange("notes", 0, 2) + store.lrange("notes", -5, -1):
        keys.decrypt(note)
    return "stored"


def reencrypt() -> None:
    for index, note in enumerate(store.lrange("notes", 0, -1)):
        store.lset("notes", index, keys.rotate(note))


def read_all(name: str = "notes") -> None:
    print(len([keys.decrypt(note) for note in store.lrange(name, 0, -1)]))


if __name__ == "__main__":
    {"reencrypt": reencrypt, "read": read_all}[sys.argv[1]](*sys.argv[2:])
