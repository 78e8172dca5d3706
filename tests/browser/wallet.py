"""A browser's wallet as pages see it (EIP-1193, announced by EIP-6963), played by a test with a key of its own chain."""

import json
import urllib.request
from pathlib import Path
from typing import Any

from eth_account import Account

NAME = "Test wallet"

PAGE = """
addEventListener("eip6963:requestProvider", () => {
  const info = { uuid: "8f2c1f0e-0000-4000-8000-000000000001", name: "NAME", icon: "data:,", rdns: "dev.veil.test" };
  const provider = { request: ({ method, params = [] }) => window.playWallet(method, params) };
  dispatchEvent(new CustomEvent("eip6963:announceProvider", { detail: Object.freeze({ info, provider }) }));
});
""".replace("NAME", NAME)


class Wallet:
    """``asked`` has each method that a page called."""

    def __init__(self, rpc: str, key: Path) -> None:
        self._rpc = rpc
        self._account = Account.from_key(key.read_text().strip())
        self.asked: list[str] = []

    def play(self, method: str, params: list[Any]) -> Any:
        self.asked.append(method)
        if method == "eth_requestAccounts":
            return [self._account.address]
        if method == "eth_sendTransaction":
            return self._send(params[0])
        assert method in ("eth_chainId", "eth_getTransactionReceipt"), method
        return self._ask(method, *params)

    def _send(self, wanted: dict[str, str]) -> str:
        assert wanted["from"] == self._account.address
        transaction = {
            "to": wanted["to"],
            "data": wanted["data"],
            "value": int(wanted["value"], 16),
            "chainId": int(self._ask("eth_chainId"), 16),
            "nonce": int(self._ask("eth_getTransactionCount", wanted["from"], "pending"), 16),
            "gas": int(self._ask("eth_estimateGas", wanted), 16),
            "gasPrice": 2 * int(self._ask("eth_gasPrice"), 16),
        }
        return str(self._ask("eth_sendRawTransaction", "0x" + self._account.sign_transaction(transaction).raw_transaction.hex()))

    def _ask(self, method: str, *params: Any) -> Any:
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).encode()
        with urllib.request.urlopen(urllib.request.Request(self._rpc, body, {"Content-Type": "application/json"})) as answer:
            found = json.load(answer)
        assert "error" not in found, found["error"]
        return found["result"]
