// The menu and the search of the manual. The search scans the text of all sections. So it needs no
// time to build an index, and finds names such as fence.self or --force-quorum as they are typed.
"use strict";

const root = new URL(".", document.currentScript.src);
const menu = document.getElementById("menu");
const query = document.getElementById("query");
const results = document.getElementById("results");

const maxResults = 30;
const excerptLength = 200;
const fillers = /^(a|an|and|are|can|do|does|for|how|i|in|is|my|of|on|the|to|what|with)$/;

let loading;

/** Returns the sections of all pages. The first call loads them. */
function loadSections() {
  loading ??= new Promise((resolve, reject) => {
    const script = document.createElement("script");
    script.src = new URL("search/sections.js", root);
    script.onload = () => resolve(window.sections);
    script.onerror = () => reject(new Error(`Cannot load ${script.src}.`));
    document.head.append(script);
  });
  return loading;
}

const quote = (text) => text.replace(/[.*+?^${}()|[\]\\]/g, "\\$&");

/** Returns a pattern for each word of a query. It also matches the word with another ending. */
function patternsOf(text) {
  const words = text.toLowerCase().match(/[^\s"`?,]+/g) ?? [];
  const significant = words.filter((word) => !fillers.test(word));
  return (significant.length > 0 ? significant : words).map((word) => {
    const stem = word.replace(/(?<=^[a-z]{4,})(ing|ed|es|e|s)$/, "");
    return new RegExp(`${/^\w/.test(stem) ? "\\b" : ""}${quote(stem)}\\w*`, "gi");
  });
}

/** Returns the sections that match all patterns, the best first. */
function rank(sections, patterns) {
  const count = (text, pattern) => text.match(pattern)?.length ?? 0;
  // A title counts for more if the word is most of it.
  const share = (title, pattern) => (count(title, pattern) ? 1 + 1 / title.split(" ").length : 0);
  const scoreOf = (section, pattern) => {
    const hits = count(section.text, pattern);
    const inText = hits / (hits + 0.5 + section.text.length / 2000);
    return 2 * inText + share(section.title, pattern) + 0.6 * share(section.page, pattern);
  };
  const phrase = new RegExp(patterns.map((pattern) => pattern.source).join("\\W+"), "i");
  const found = [];
  for (const section of sections) {
    const scores = patterns.map((pattern) => scoreOf(section, pattern));
    if (scores.includes(0)) continue;
    let score = scores.reduce((a, b) => a + b);
    if (phrase.test(`${section.title} ${section.text}`)) score += 1;
    // The beginning of a page comes before its details.
    if (section.title === section.page && phrase.test(section.title)) score += 0.5;
    // Most readers want to know how to use clusd.
    if (/^(contributing\/|changelog|performance)/.test(section.location)) score /= 2;
    found.push({ section, score });
  }
  return found.sort((a, b) => b.score - a.score).map(({ section }) => section);
}

function element(tag, ...children) {
  const result = document.createElement(tag);
  result.append(...children);
  return result;
}

/** Returns the link to a section, with the text around its first match. */
function resultOf(section, patterns) {
  const any = new RegExp(`(${patterns.map((pattern) => pattern.source).join("|")})`, "i");
  const marked = (text) => text.split(any).map((part, i) => (i % 2 ? element("mark", part) : part));
  const { location, page, title, text } = section;
  const start = text.lastIndexOf(" ", text.search(any) - excerptLength / 4) + 1;
  const end = text.indexOf(" ", start + excerptLength);
  const shown = end < 0 ? text.slice(start) : `${text.slice(start, end)} …`;
  const excerpt = start > 0 ? `… ${shown}` : shown;
  const link = element(
    "a",
    element("small", location.includes("/") ? location.split("/")[0] : ""),
    element("b", ...marked(title === page ? page : `${page} › ${title}`)),
    element("span", ...marked(excerpt)),
  );
  link.href = new URL(location, root);
  return element("li", link);
}

async function search() {
  const [status, list] = results.children;
  try {
    const sections = await loadSections();
    const patterns = patternsOf(query.value);
    const found = patterns.length > 0 ? rank(sections, patterns) : [];
    list.replaceChildren(...found.slice(0, maxResults).map((s) => resultOf(s, patterns)));
    status.textContent = `Sections with all of these words: ${found.length}`;
    if (found.length > maxResults) status.append(`. These are the first ${maxResults}.`);
  } catch (error) {
    status.textContent = error.message;
  }
  results.hidden = query.value.trim() === "";
  results.scrollTop = 0;
}

function onKey(event) {
  const links = [query, ...results.querySelectorAll("a")];
  const at = links.indexOf(document.activeElement);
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
  menu.setAttribute("aria-expanded", document.body.classList.toggle("menu"));
});

const pages = document.getElementById("pages");
pages.scrollTop = pages.querySelector("[aria-current]").offsetTop - pages.clientHeight / 2;
