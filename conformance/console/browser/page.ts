// Finds the parts of a page as a user does, by role and name.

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
