"""Prints how many BPF programs choose the listener of a new connection in this network namespace."""
import ctypes
import os
import platform
import struct

BPF = {"x86_64": 321, "aarch64": 280}[platform.machine()]
PROG_QUERY, SK_LOOKUP, COUNT_AT = 16, 36, 24

query = ctypes.create_string_buffer(struct.pack("II", os.open("/proc/self/ns/net", os.O_RDONLY), SK_LOOKUP), 64)
if ctypes.CDLL(None, use_errno=True).syscall(BPF, PROG_QUERY, query, 64) != 0:
    raise OSError(ctypes.get_errno(), "BPF_PROG_QUERY")
print(struct.unpack_from("I", query, COUNT_AT)[0])
