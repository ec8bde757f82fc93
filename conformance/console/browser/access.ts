// The steps that check who can use the console, and how.

import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { expectRefusal } from "./errors";
import { button, dialog, shows, taskEnds, visit } from "./page";

async function submitLogin(page: Page, user: string, password: string) {
  await page.getByLabel("User name").fill(user);
  await page.getByLabel("Password").fill(password);
  await page.keyboard.press("Enter");
}

export async function refuseLogin(page: Page, user: string, password: string) {
  await submitLogin(page, user, password);
  await shows(page.getByRole("alert"), "password");
}

export async function logIn(page: Page, user: string, password: string) {
  await submitLogin(page, user, password);
  await shows(page.locator(".brand"), "Live from");
}

export async function logOut(page: Page) {
  expectRefusal(401, /\/api\//); // requests that are under way when the session ends
  await Promise.all([page.waitForEvent("load"), button(page, "Log out").click()]);
  await button(page, "Log in").waitFor();
}

/** Visits each page that shows a group and a resource of the name, and checks that it is text. */
export async function seeAsText(page: Page, name: string, description: string, output: string) {
  const main = page.getByRole("main");
  const check = async (...texts: string[]) => {
    await shows(main, ...texts);
    assert.equal(await page.locator("main :is(img, script, b), dialog img").count(), 0);
  };
  for (const path of [
    "",
    `applications/${encodeURIComponent(name)}`,
    "overview",
    "timeline?show=all",
    "groups",
  ]) {
    await visit(page, path);
    await check(name);
  }
  await main.getByRole("link", { name, exact: true }).click();
  await button(page, "Move").click();
  await shows(dialog(page).getByRole("table"), name);
  await check(name);
  await button(page, "Cancel").click();
  await page.locator(".vertex").click();
  await check(name, description, output);
}

export async function takeOfflineByKeyboard(page: Page, group: string) {
  const { keyboard } = page;
  async function tabTo(name: string) {
    for (let presses = 0; presses < 30; presses++) {
      await keyboard.press("Tab");
      if (await page.evaluate((want) => document.activeElement?.textContent === want, name)) return;
    }
    assert.fail(`the Tab key does not reach ${name}`);
  }
  await keyboard.type("gq");
  await page.getByRole("heading", { name: "Quorum" }).waitFor();
  await keyboard.press("/");
  await dialog(page).waitFor();
  await keyboard.type(group);
  await dialog(page).getByRole("option", { name: group, selected: true }).waitFor();
  await keyboard.press("Enter");
  await page.getByRole("heading", { name: group }).waitFor();
  await tabTo("Take offline");
  await keyboard.press("Enter");
  await dialog(page).waitFor();
  await keyboard.press("Escape");
  await dialog(page).waitFor({ state: "detached" });
  await keyboard.press("Enter"); // the focus has returned to the button
  await shows(dialog(page), "would not be online");
  // The browser sends the close event later. A quick user has opened the next dialog by then.
  await dialog(page).evaluate((element: HTMLDialogElement) => {
    element.close();
    (document.activeElement as HTMLElement).click();
  });
  await shows(dialog(page), "would not be online");
  await tabTo("Take offline");
  await keyboard.press("Enter");
  await taskEnds(page, `Take ${group} offline`, "Offline");
}

export async function switchTheme(page: Page) {
  const becomes = (dark: boolean) =>
    page.waitForFunction((want) => {
      const red = /\d+/.exec(getComputedStyle(document.body).backgroundColor);
      return Number(red) < 128 === want;
    }, dark);
  await becomes(false);
  await page.emulateMedia({ colorScheme: "dark" });
  await becomes(true);
  await button(page, "Use the light theme").click();
  await page.reload();
  await button(page, "Use the dark theme").waitFor();
  await becomes(false);
}

export async function fitPhone(page: Page, ...paths: string[]) {
  const desktop = page.viewportSize();
  await page.setViewportSize({ width: 375, height: 720 });
  for (const path of paths) {
    await visit(page, path);
    const width = await page.evaluate(() => document.documentElement.scrollWidth);
    assert(width <= 375, `page "${path}" is ${width} pixels wide`);
  }
  await button(page, "Navigation").click();
  await page.getByRole("link", { name: "Nodes" }).click();
  await page.getByRole("heading", { name: "Nodes" }).waitFor();
  if (desktop) await page.setViewportSize(desktop);
}

/** Checks that the pages have only controls that read, also in their menus. */
export async function offerNoChanges(page: Page, ...paths: string[]) {
  const harmless = /^(What if it fails\?|Scan again|Show .*)$/;
  const main = page.getByRole("main");
  for (const path of paths) {
    await visit(page, path);
    const labels = await main.locator("button:not(th *, [aria-haspopup])").allInnerTexts();
    for (const menu of await main.locator("[aria-haspopup]").all()) {
      await menu.click();
      await page.getByRole("menu").waitFor();
      labels.push(...(await page.getByRole("menuitem").allInnerTexts()));
      await page.keyboard.press("Escape");
    }
    for (const label of labels)
      assert.match(label.trim(), harmless, `page "${path}" offers ${label}`);
    assert.equal(
      await main.locator(":is(form, table) :is(input, select, textarea), [role=alert]").count(),
      0,
      path,
    );
  }
}

export async function simulateFailure(page: Page, node: string, group: string) {
  await visit(page, `nodes/${node}`);
  await button(page, "What if it fails?").click();
  await shows(dialog(page).getByRole("row", { name: group }), `${node} to NODE`, "Online");
  await button(page, "Close").click();
}
