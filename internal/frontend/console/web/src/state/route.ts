// The address of a page is in the fragment: #/groups/ID/TAB?QUERY.

import { signal } from "@preact/signals";
import { hasUnsaved } from "./unsaved";

function parse() {
  const [path = "", query] = location.hash.replace(/^#\/?/, "").split("?");
  const [page = "", id = "", tab = ""] = path.split("/").map(decode);
  return { page, id, tab, query: new URLSearchParams(query) };
}

function decode(segment: string) {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment; // a mistyped address, which names no page
  }
}

export const route = signal(parse());

/** Leaves the page. It is set while the user is asked whether to discard unsaved edits. */
export const leaving = signal<() => void>();

addEventListener("hashchange", ({ oldURL, newURL }) => {
  const [from, to] = [route.value, parse()];
  if (!hasUnsaved() || (from.page === to.page && from.id === to.id && from.tab === to.tab)) {
    route.value = to;
    return;
  }
  // The event cannot be cancelled, so the old address returns until the user has answered.
  history.replaceState(null, "", oldURL);
  leaving.value = () => {
    history.replaceState(null, "", newURL);
    route.value = to;
  };
});

/** Returns the link to a page. */
export const href = (...segments: string[]) =>
  "#/" + segments.filter(Boolean).map(encodeURIComponent).join("/");

export function go(link: string) {
  location.hash = link;
}

/** Sets a parameter of the current address, without a new entry in the browser's history. */
export function setQuery(name: string, value: string) {
  const { page, id, tab, query } = parse();
  if (value) query.set(name, value);
  else query.delete(name);
  history.replaceState(null, "", href(page, id, tab) + (query.size ? `?${query}` : ""));
  route.value = parse();
}
