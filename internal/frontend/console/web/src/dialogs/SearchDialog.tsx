import { useState } from "preact/hooks";
import { api, call } from "../api/client";
import type { Clone, Schemas } from "../api/types";
import { sections } from "../shell/sections";
import { groups, interfaces, networks, nodes, resources } from "../state/cluster";
import { closeDialog } from "../state/dialog";
import { go, href } from "../state/route";
import { useLoad } from "../state/useLoad";
import { Modal } from "../ui/Modal";
import { Status } from "../ui/Status";
import { matches } from "../ui/text";

const maxResults = 10;

interface Result {
  kind: string;
  name: string;
  link: string;
  state?: string;
  addresses?: string[];
}

function candidates(clones: Clone[] = [], held: Schemas["ResourceAddress"][] = []): Result[] {
  const addressOf = new Map(held.map((a) => [a.id, [a.address]]));
  const ofNode = (name: string) =>
    interfaces.all.filter((i) => i.node === name).map((i) => i.address);
  const result = (
    kind: string,
    o: { id?: string; name: string; state: string },
    addresses?: string[],
  ) => {
    const link = href(`${kind.toLowerCase()}s`, o.id ?? o.name);
    return { kind, name: o.name, state: o.state, link, addresses };
  };
  return [
    ...sections.map((s) => ({ kind: "Page", name: s.title, link: href(s.page) })),
    ...clones.map((c) => result("Clone", c)),
    ...groups.all.map((g) => result("Group", g)),
    ...nodes.all.map((n) => result("Node", n, ofNode(n.name))),
    ...resources.all.map((r) => result("Resource", r, addressOf.get(r.id))),
    ...networks.all.map((n) => result("Network", n, n.subnets)),
  ];
}

function search(text: string, all: Result[]) {
  const keys = (r: Result) => [r.name, ...(r.addresses ?? [])];
  const inexact = (r: Result) =>
    Number(keys(r).every((k) => k.toLowerCase() !== text.toLowerCase()));
  return all
    .filter((r) => matches(text, ...keys(r)))
    .sort((a, b) => inexact(a) - inexact(b))
    .slice(0, maxResults);
}

/** Jumps to any page or object by its name or address. */
export function SearchDialog() {
  const [{ text, at }, set] = useState({ text: "", at: 0 });
  const clones = useLoad("clones", () => call(api.GET("/clones")));
  const held = useLoad("addresses", () => call(api.GET("/addresses")));
  const results = search(text.trim(), candidates(clones.data, held.data));
  const nothing = clones.data && held.data ? "Nothing has this name or address." : "Searching";

  function open(link?: string) {
    if (!link) return;
    closeDialog();
    go(link);
  }

  function onKeyDown(event: KeyboardEvent) {
    const step = { ArrowDown: 1, ArrowUp: results.length - 1 }[event.key];
    if (event.key === "Enter") open(results[at]?.link);
    else if (step !== undefined) set({ text, at: (at + step) % results.length || 0 });
    else return;
    event.preventDefault();
  }

  return (
    <Modal label="Search">
      <div class="search">
        <input
          type="text"
          role="combobox"
          aria-label="Search"
          aria-expanded
          aria-controls="results"
          aria-activedescendant={results[at] && `result-${at}`}
          placeholder="Search by name or IP address"
          autocomplete="off"
          value={text}
          onInput={(e) => set({ text: e.currentTarget.value, at: 0 })}
          onKeyDown={onKeyDown}
        />
        <ul id="results" role="listbox" aria-label="Results">
          {results.map(({ kind, name, state, link, addresses }, i) => (
            <li
              key={link}
              id={`result-${i}`}
              role="option"
              aria-selected={i === at}
              onClick={() => open(link)}
            >
              <span class="muted">{kind}</span>
              <span class="grow clip">
                {name} <span class="muted">{addresses?.join(", ")}</span>
              </span>
              {state && <Status state={state} />}
            </li>
          ))}
        </ul>
        {results.length === 0 && <p class="loading">{clones.error ?? held.error ?? nothing}</p>}
        <footer class="row muted">
          <span class="grow">
            <kbd>↑</kbd> <kbd>↓</kbd> select, <kbd>Enter</kbd> opens
          </span>
          <button type="button" onClick={closeDialog}>
            Close
          </button>
        </footer>
      </div>
    </Modal>
  );
}
