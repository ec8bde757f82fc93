import { useState } from "preact/hooks";
import { sections } from "../shell/sections";
import { groups, networks, nodes, resources } from "../state/cluster";
import { closeDialog } from "../state/dialog";
import { go, href } from "../state/route";
import { Modal } from "../ui/Modal";
import { Status } from "../ui/Status";
import { matches } from "../ui/text";

const maxResults = 10;

function search(text: string) {
  const classes = { Group: groups, Node: nodes, Resource: resources, Network: networks };
  const pages = sections.map((s) => ({
    kind: "Page",
    name: s.title,
    state: "",
    link: href(s.page),
  }));
  const objects = Object.entries(classes).flatMap(([kind, { all }]) =>
    all.map(({ id, name, state }) => ({
      kind,
      name,
      state,
      link: href(`${kind.toLowerCase()}s`, id),
    })),
  );
  const inexact = (name: string) => Number(name.toLowerCase() !== text.toLowerCase());
  return [...pages, ...objects]
    .filter((result) => matches(text, result.name))
    .sort((a, b) => inexact(a.name) - inexact(b.name))
    .slice(0, maxResults);
}

/** Jumps to any page or object by its name. */
export function SearchDialog() {
  const [{ text, at }, set] = useState({ text: "", at: 0 });
  const results = search(text.trim());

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
          aria-activedescendant={`result-${at}`}
          placeholder="Search groups, resources, nodes and networks"
          autocomplete="off"
          value={text}
          onInput={(e) => set({ text: e.currentTarget.value, at: 0 })}
          onKeyDown={onKeyDown}
        />
        <ul id="results" role="listbox" aria-label="Results">
          {results.map(({ kind, name, state, link }, i) => (
            <li
              key={link}
              id={`result-${i}`}
              role="option"
              aria-selected={i === at}
              onClick={() => open(link)}
            >
              <span class="muted">{kind}</span>
              <span class="grow clip">{name}</span>
              {state && <Status state={state} />}
            </li>
          ))}
        </ul>
        {results.length === 0 && <p class="loading">Nothing has this name.</p>}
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
