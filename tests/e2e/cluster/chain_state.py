"""The state file of a development cluster's chain, which anvil overwrites every second."""

import json
import re
import urllib.request
from pathlib import Path
from typing import Any

import psutil

from tests.waiting import eventually


def freeze_chain(directory: Path) -> None:
    """Stops anvil at a moment when its state file is whole and has every block that was mined before this call.

    A power cut then loses none of them. At any other moment it may lose some seconds, and with them what a test has just written.
    """
    record = json.loads((directory / "chain" / "chain.json").read_text())
    anvil, newest = psutil.Process(record["pid"]), _newest_block(record["port"])

    def is_frozen() -> bool:
        if _stored_block(directory) < newest:
            return False
        anvil.suspend()
        eventually(lambda: _all_threads_stand(anvil), what="anvil stops", every_s=0.005)
        if _stored_block(directory) < newest:
            anvil.resume()
            return False
        return True

    eventually(is_frozen, what=f"a whole state file with block {newest}")


def stored_bytes(directory: Path) -> bytes:
    """Returns the whole file, :func:`unhexed`."""
    return unhexed(eventually(lambda: _parsed(text := _state_file(directory).read_bytes()) and text, what="a whole state file"))


def unhexed(text: bytes) -> bytes:
    """Returns the chain's JSON with bytes in place of hexadecimal digits, eight at least for each number.

    Among millions of such digits a search would find a short figure by chance, and miss a text that a transaction holds.
    """
    return re.sub(rb'(?<=")0x([0-9a-fA-F]*)(?=")', lambda found: _bytes_of(found[1].decode()), text)


def _state_file(directory: Path) -> Path:
    return directory / "chain" / "anvil.json"


def _parsed(text: bytes) -> Any:
    """Returns the state; an empty one if the text is cut off."""
    try:
        return json.loads(text)
    except json.JSONDecodeError:
        return {}


def _bytes_of(digits: str) -> bytes:
    return bytes.fromhex(digits.zfill(max(16, len(digits) + len(digits) % 2)))


def _newest_block(port: int) -> int:
    question = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "eth_blockNumber", "params": []}).encode()
    request = urllib.request.Request(f"http://127.0.0.1:{port}", question, headers={"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=60) as answer:
        return int(json.load(answer)["result"], 16)


def _stored_block(directory: Path) -> int:
    """Returns the newest block in the file; -1 while the file is being written."""
    return int(_parsed(_state_file(directory).read_bytes()).get("best_block_number", -1))


def _all_threads_stand(process: psutil.Process) -> bool:
    try:
        return all(psutil.Process(thread.id).status() == psutil.STATUS_STOPPED for thread in process.threads())
    except psutil.NoSuchProcess:
        return False
