// Collects everything that a page must not do.

import type { Page } from "playwright-core";

const errors: string[] = [];
const refusals: { status: number; url: RegExp }[] = [];
const deleted: string[] = []; // the paths that the page has asked to delete
let outage = false;
let origin: string | undefined;

/** Goes to the console at another address, which becomes the only one that the page may use. */
export async function open(page: Page, url: string) {
  await page.goto("about:blank");
  origin = undefined;
  await page.goto(url);
}

/** Tolerates failed requests until endOutage. */
export async function expectOutage() {
  outage = true;
}

export function endOutage() {
  outage = false;
}

/** Tolerates answers with a status from some URLs, until the end of the step. */
export function expectRefusal(status: number, url: RegExp) {
  refusals.push({ status, url });
}

/** Ends a step, and returns its errors, one on each line. */
export function takeErrors() {
  refusals.length = 0;
  return errors.splice(0).join("\n");
}

/** Reports whether a URL names a deleted object, or a part of one. */
function isDeleted(url: string) {
  return deleted.some((path) => `${new URL(url).pathname}/`.startsWith(`${path}/`));
}

/** Reports whether Chromium's message about a failed request is part of normal operation. */
function expected(text: string, url: string) {
  if (!text.startsWith("Failed to load resource")) return false;
  if (refusals.some((r) => text.includes(String(r.status)) && r.url.test(url))) return true;
  // The first request finds out whether there is a session, and a logout ends the event stream.
  if (text.includes("401")) return /\/(session|events)$/.test(url);
  // The form for a new database shows the refusal.
  if (text.includes("400")) return url.endsWith("/postgresql");
  // A page asks about its object once more when that has just been deleted.
  if (text.includes("404")) {
    return isDeleted(url) || /\/(why|whatif(\/request)?|relations)$/.test(url);
  }
  // Chromium fails its requests when a link of the test's network changes.
  return text.includes("ERR_NETWORK_CHANGED") || (outage && /net::|50[34]/.test(text));
}

export async function watchErrors(page: Page) {
  page.on("pageerror", (error) => errors.push(`uncaught: ${error.stack}`));
  page.on("dialog", (dialog) => {
    errors.push(`a script opened a dialog: ${dialog.message()}`);
    void dialog.dismiss();
  });
  page.on("console", (message) => {
    const [text, { url }] = [message.text(), message.location()];
    if (message.type() === "error" && !expected(text, url)) errors.push(`${text} (${url})`);
  });
  page.on("request", (request) => {
    const { origin: to, pathname } = new URL(request.url());
    if (request.method() === "DELETE") deleted.push(pathname);
    if (to !== (origin ??= to)) errors.push(`request to another site: ${request.url()}`);
  });
  await page.addInitScript(() =>
    addEventListener("securitypolicyviolation", (e) =>
      console.error(`policy violation: ${e.violatedDirective} ${e.blockedURI}`),
    ),
  );
}
