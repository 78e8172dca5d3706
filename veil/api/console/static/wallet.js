/** Wallets of this browser, as they announce themselves (EIP-6963), and a transaction by one of them. No key is ever here. */
import { useEffect, useState } from "./vendor/hooks.js";

const LOOK_MS = 1000;

export const useWallets = () => {
  const [wallets, setWallets] = useState([]);
  useEffect(() => {
    const hear = ({ detail }) => setWallets((known) => (known.some(({ info }) => info.uuid === detail.info.uuid) ? known : [...known, detail]));
    addEventListener("eip6963:announceProvider", hear);
    dispatchEvent(new Event("eip6963:requestProvider"));
    return () => removeEventListener("eip6963:announceProvider", hear);
  }, []);
  return wallets;
};

const ask = async ({ provider }, method, ...params) => provider.request({ method, params });

/** Asks the person which account it is. */
export const accountOf = async (wallet) => (await ask(wallet, "eth_requestAccounts"))[0];

/** Has the person sign `text`, which changes nothing anywhere. */
export const signText = (wallet, account, text) =>
  ask(wallet, "personal_sign", `0x${[...new TextEncoder().encode(text)].map((byte) => byte.toString(16).padStart(2, "0")).join("")}`, account);

/** Has `call` signed and sent; gives back the transaction's hash. */
export const send = async (wallet, account, { chainID, to, data }) => {
  const chainId = `0x${chainID.toString(16)}`;
  if ((await ask(wallet, "eth_chainId")) !== chainId) await ask(wallet, "wallet_switchEthereumChain", { chainId });
  return ask(wallet, "eth_sendTransaction", { from: account, to, data, value: "0x0" });
};

/** The block that a transaction came into. Throws when the registry refused it. */
export const blockOf = async (wallet, hash) => {
  for (;;) {
    const receipt = await ask(wallet, "eth_getTransactionReceipt", hash);
    if (receipt && parseInt(receipt.status, 16) !== 1) throw new Error(`the registry refused it in block ${parseInt(receipt.blockNumber, 16)}`);
    if (receipt) return parseInt(receipt.blockNumber, 16);
    await new Promise((done) => setTimeout(done, LOOK_MS));
  }
};
