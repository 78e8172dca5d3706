"""Finds and changes the pointers through which one loaded library calls the functions of others (ELF on x86_64)."""

import ctypes
import mmap
import platform

_PT_DYNAMIC = 2
_DT = {"rela": 7, "rela_bytes": 8, "strings": 5, "symbols": 6, "plt": 23, "plt_bytes": 2}
_RELOCATIONS = (6, 7)
"""Entries of these types hold a function's address: R_X86_64_GLOB_DAT and R_X86_64_JUMP_SLOT."""
_SYMBOL_BYTES, _RELA_BYTES, _DYNAMIC_BYTES = 24, 24, 16


def slots(library: str, symbol: bytes) -> list[int]:
    """Returns addresses of the pointers through which a loaded library calls ``symbol``; none where the layout is unknown.

    ``library`` is a part of its path.
    """
    base = _base_address(library)
    if base is None or platform.machine() != "x86_64":
        return []
    dynamic = _dynamic(base)
    tables = [(dynamic.get(_DT[name]), dynamic.get(_DT[f"{name}_bytes"])) for name in ("rela", "plt")]
    symbols, strings = dynamic.get(_DT["symbols"]), dynamic.get(_DT["strings"])
    if symbols is None or strings is None:
        return []
    found = []
    for table, size in tables:
        for entry in range(0, (size or 0) if table is not None else 0, _RELA_BYTES):
            offset, info = _word((table or 0) + entry), _word((table or 0) + entry + 8)
            if info & 0xFFFFFFFF in _RELOCATIONS:
                name = ctypes.c_uint32.from_address(symbols + (info >> 32) * _SYMBOL_BYTES).value
                if ctypes.string_at(strings + name) == symbol:
                    found.append(base + offset)
    return found


def _base_address(library: str) -> int | None:
    with open("/proc/self/maps") as maps:
        for line in maps:
            if library in line and line.split()[2] == "00000000":
                return int(line.split("-")[0], 16)
    return None


def _dynamic(base: int) -> dict[int, int]:
    """Returns the dynamic section of the library at ``base``; the C library has made its pointers absolute."""
    header = base + _word(base + 32)
    count = ctypes.c_uint16.from_address(base + 56).value
    size = ctypes.c_uint16.from_address(base + 54).value
    found: dict[int, int] = {}
    for index in range(count):
        segment = header + index * size
        if ctypes.c_uint32.from_address(segment).value == _PT_DYNAMIC:
            entry = base + _word(segment + 16)
            while (tag := _word(entry)) != 0:
                found[tag] = _word(entry + 8)
                entry += _DYNAMIC_BYTES
    return found


def _word(address: int) -> int:
    return ctypes.c_uint64.from_address(address).value


def write(slot: int, value: int) -> int:
    """Stores a pointer, after making its page writable, and returns the one before."""
    libc = ctypes.CDLL(None, use_errno=True)
    page = slot - slot % mmap.PAGESIZE
    if libc.mprotect(ctypes.c_void_p(page), ctypes.c_size_t(mmap.PAGESIZE), mmap.PROT_READ | mmap.PROT_WRITE) != 0:
        raise OSError(ctypes.get_errno(), "mprotect of a relocation entry")
    original = _word(slot)
    ctypes.c_uint64.from_address(slot).value = value
    return original
