// The menu and the search of the manual. Lunr, the search library of MkDocs, finds the sections.

/** A heading and its text. search.py writes the list of them as the variable sections. */
interface Section {
  location: string;
  page: string;
  title: string;
  text: string;
}
declare const sections: Section[];

interface Hit {
  section: Section;
  /** The stems of the words that have matched. */
  stems: Set<string>;
}

const maxResults = 30;
const excerptLength = 200;
/** Splits names such as fence.self and --force-quorum too. */
const separator = /[^\p{L}\p{N}]+/u;

const root = new URL(".", (document.currentScript as HTMLScriptElement).src);
const menu = select("#menu");
const query = select<HTMLInputElement>("#query");
const results = select("#results");

let loading: Promise<lunr.Index> | undefined;

function select<T extends HTMLElement>(selector: string): T {
  const found = document.querySelector<T>(selector);
  if (!found) throw new Error(`The page has no ${selector}.`);
  return found;
}

function element<K extends keyof HTMLElementTagNameMap>(tag: K, ...children: (Node | string)[]) {
  const result = document.createElement(tag);
  result.append(...children);
  return result;
}

function loadScript(path: string): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const script = element("script");
    script.src = new URL(path, root).href;
    script.onload = resolve;
    script.onerror = () => reject(new Error(`Cannot load ${script.src}.`));
    document.head.append(script);
  });
}

async function loadIndex(): Promise<lunr.Index> {
  await Promise.all(["search/lunr.js", "search/sections.js"].map(loadScript));
  lunr.tokenizer.separator = separator;
  return lunr((builder) => {
    builder.pipeline.remove(lunr.stopWordFilter); // it would drop commands such as "why"
    builder.field("title", { boost: 4 });
    builder.field("page");
    builder.field("text");
    sections.forEach((section, id) => builder.add({ ...section, id }, { boost: weight(section) }));
  });
}

/** Most readers want to know how to use clusd. The beginning of a page comes before its details. */
function weight(section: Section): number {
  if (/^(contributing\/|changelog|performance)/.test(section.location)) return 0.5;
  return section.title === section.page ? 1.2 : 1;
}

/** Returns the sections with all significant words, the best first. The last may be incomplete. */
function find(index: lunr.Index, text: string): Hit[] {
  const tokens = lunr.tokenizer(text);
  const significant = tokens.filter((token) => lunr.stopWordFilter(token));
  const words = (significant.length > 0 ? significant : tokens).map(String);
  const last = words.pop();
  if (!last) return [];
  const presence = lunr.Query.presence.REQUIRED;
  const endingWith = (options: lunr.TermOptions) =>
    index.query((terms) => {
      terms.term(words, { presence });
      terms.term(last, options);
    });
  let found = endingWith({ presence });
  if (found.length === 0) {
    found = endingWith({ presence, wildcard: lunr.Query.wildcard.TRAILING, usePipeline: false });
  }
  return found.map(({ ref, matchData }) => ({
    section: sections[Number(ref)] as Section,
    stems: new Set(Object.keys(matchData.metadata)),
  }));
}

/** Returns the link to a section, with the text around its first match. */
function resultOf({ section, stems }: Hit): HTMLElement {
  const partsOf = (text: string) => text.split(new RegExp(`(${separator.source})`, "u"));
  const matches = (part: string) =>
    stems.has(String(lunr.stemmer(new lunr.Token(part.toLowerCase()))));
  const marked = (text: string) =>
    partsOf(text).map((part) => (matches(part) ? element("mark", part) : part));

  const { location, page, title, text } = section;
  const parts = partsOf(text);
  const before = parts.slice(0, Math.max(parts.findIndex(matches), 0)).join("");
  const start = text.lastIndexOf(" ", before.length - excerptLength / 4) + 1;
  const end = text.indexOf(" ", start + excerptLength);
  const shown = end < 0 ? text.slice(start) : `${text.slice(start, end)} …`;
  const link = element(
    "a",
    element("small", location.slice(0, Math.max(location.indexOf("/"), 0))),
    element("b", ...marked(title === page ? page : `${page} › ${title}`)),
    element("span", ...marked(start > 0 ? `… ${shown}` : shown)),
  );
  link.href = new URL(location, root).href;
  return element("li", link);
}

async function search(): Promise<void> {
  const status = select("#results p");
  try {
    loading ??= loadIndex();
    const found = find(await loading, query.value);
    select("#results ol").replaceChildren(...found.slice(0, maxResults).map(resultOf));
    status.textContent = `Sections with all of these words: ${found.length}`;
    if (found.length > maxResults) status.append(`. These are the first ${maxResults}.`);
  } catch (error) {
    status.textContent = String(error);
  }
  results.hidden = query.value.trim() === "";
  results.scrollTop = 0;
}

function onKey(event: KeyboardEvent): void {
  const links = [query, ...results.querySelectorAll("a")];
  const at = links.findIndex((link) => link === document.activeElement);
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (event.key === "/" && at !== 0) query.select();
  else if (results.hidden) return;
  else if (event.key === "Escape") results.hidden = true;
  else if (event.key === "Enter" && at === 0) links[1]?.click();
  else if (step && at >= 0) links[at + step]?.focus();
  else return;
  event.preventDefault();
}

query.addEventListener("input", search);
query.addEventListener("focus", search);
document.addEventListener("keydown", onKey);
document.addEventListener("click", (event) => {
  if (event.target !== query) results.hidden = true;
});
menu.addEventListener("click", () => {
  menu.setAttribute("aria-expanded", String(document.body.classList.toggle("menu")));
});

const pages = select("#pages");
pages.scrollTop = select("#pages [aria-current]").offsetTop - pages.clientHeight / 2;
