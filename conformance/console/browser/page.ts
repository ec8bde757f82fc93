// Finds the parts of a page as a user does, by role and name.

import { readFile } from "node:fs/promises";
import type { Locator, Page } from "playwright-core";

export const button = (within: Page | Locator, name: string) =>
  within.getByRole("button", { name, exact: true });

export const dialog = (page: Page) => page.getByRole("dialog");

/** Waits until each text is visible. */
export async function shows(within: Locator, ...texts: string[]) {
  for (const text of texts)
    await within.getByText(text).filter({ visible: true }).first().waitFor();
}

/** Goes to a page of the console without reloading it, and waits until the page has its data. */
export async function visit(page: Page, path: string) {
  await page.evaluate(async (hash) => {
    location.hash = hash;
    for (let frames = 0; frames < 3; frames++) await new Promise(requestAnimationFrame);
  }, `#/${path}`);
  await page.waitForFunction(
    () => document.querySelector("h1") && !document.querySelector(".loading"),
  );
  if ((await page.locator("h1").innerText()) === "Not found") throw new Error(`no page ${path}`);
}

/** Waits until a task has ended with the given text, and dismisses it. */
export async function taskEnds(page: Page, title: string, text: string) {
  const task = page.getByRole("region", { name: "Tasks" }).locator(".card", { hasText: title });
  await task.filter({ has: page.locator(".good"), hasText: text }).waitFor();
  await task
    .getByRole("button")
    .evaluateAll((all) => all.forEach((b) => (b as HTMLElement).click()));
}

/** Clicks a button, and returns the text of the file that it saves. */
export async function downloaded(page: Page, name: string) {
  const [file] = await Promise.all([page.waitForEvent("download"), button(page, name).click()]);
  return readFile(await file.path(), "utf8");
}

/** Chooses an item of a menu. */
export async function pickFromMenu(page: Page, menu: string, name: string) {
  await button(page, menu).click();
  await page.getByRole("menuitem", { name, exact: true }).click();
}

/** Submits the open dialog, and waits until it has closed. */
export async function finishDialog(page: Page, confirm: string) {
  await button(dialog(page), confirm).click();
  await dialog(page).waitFor({ state: "detached" });
}

/** Sends a request as another client would, so that the console's forms know nothing of it. */
export const sendDirectly = (page: Page, method: string, path: string, body: string) =>
  page.evaluate(
    async ({ path, ...request }) => {
      const headers = { "X-Requested-With": "test", "Content-Type": "application/json" };
      const response = await fetch(`api/v1/${path}`, { ...request, headers });
      if (!response.ok) throw new Error(await response.text());
    },
    { method, path, body },
  );
