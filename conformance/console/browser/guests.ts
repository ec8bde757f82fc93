// The steps that migrate and save virtual machines.

import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { expectRefusal } from "./errors";
import { inspect } from "./inspect";
import { button, dialog, finishDialog, pickFromMenu, shows, taskEnds, visit } from "./page";

const tasks = (page: Page) => page.getByRole("region", { name: "Tasks" });
const kindField = (page: Page) => dialog(page).getByLabel("Migration", { exact: true });

/** Opens the dialog for a move, and waits until its forecast has a tag. */
async function askToMove(page: Page, group: string, node: string, kind: string, tag: string) {
  await visit(page, `groups/${group}`);
  await button(page, "Move").click();
  await dialog(page).getByLabel("Destination").selectOption(node);
  await kindField(page).selectOption(kind);
  await dialog(page).getByRole("row", { name: group }).locator(".tag", { hasText: tag }).waitFor();
  assert.equal(await dialog(page).getByRole("alert").count(), tag === "Reboot" ? 1 : 0);
}

/** Waits until a task has failed with a text, and dismisses it. */
async function taskFails(page: Page, title: string, text: string) {
  const task = tasks(page).locator(".card", { hasText: `${title}: not completed` });
  await shows(task, text);
  await button(task, "Dismiss").click();
}

export async function moveGuest(
  page: Page,
  group: string,
  node: string,
  kind: string,
  tag: string,
) {
  await askToMove(page, group, node, kind, tag);
  await inspect(page, `move-guest-${kind}`);
  const [request] = await Promise.all([page.waitForRequest(/\/move$/), finishDialog(page, "Move")]);
  assert.equal(request.postDataJSON().migration, kind === "best" ? "live" : kind);
  await taskEnds(page, `Move ${group} to ${node}`, `Online on ${node}`);
}

export async function cancelMigration(page: Page, group: string, from: string, to: string) {
  expectRefusal(409, /\/outcome/);
  await askToMove(page, group, to, "live", "Live migration");
  await finishDialog(page, "Move");
  const card = page.getByRole("region", { name: `Live migration to ${to}` });
  await card.getByText(/Copying the memory, \d+%/).waitFor();
  assert(Number(await card.getByRole("progressbar").getAttribute("value")) > 0);
  await shows(tasks(page), "Copying the memory");
  await inspect(page, "migration");
  await button(card, "Cancel migration").click();
  await taskEnds(page, `Cancel the migration of ${group}`, `Online on ${from}`);
  await taskFails(page, `Move ${group} to ${to}`, "cancel");
  await shows(page.getByRole("main"), `Live migration to ${to} was cancelled`);
}

export async function failToMigrate(
  page: Page,
  group: string,
  guest: string,
  from: string,
  to: string,
) {
  expectRefusal(409, /\/outcome/);
  await askToMove(page, group, to, "live", "Live migration");
  await finishDialog(page, "Move");
  const notice = page.locator("main .notice", { hasText: `migration to ${to} failed` });
  await shows(notice, `Cause: ${guest}: `, `stayed on ${from}`);
  await inspect(page, "migration-failed");
  await taskFails(page, `Move ${group} to ${to}`, `failed: ${guest}: `);
}

/** Saves a guest on the page of its group or its resource, and brings it online again. */
export async function saveAndStart(page: Page, section: string, name: string) {
  const saved = page.locator(".page-head").getByText("Saved", { exact: true });
  await visit(page, `${section}/${name}`);
  await pickFromMenu(page, "More actions", "Save virtual machine");
  await shows(dialog(page), "would not be online");
  await inspect(page, "save-guest");
  await finishDialog(page, "Save");
  await taskEnds(page, `Save ${name}`, "Offline");
  await saved.waitFor();
  await button(page, "Bring online").click();
  await taskEnds(page, `Bring ${name} online`, "Online");
  await saved.waitFor({ state: "detached" });
}

/** Checks that a group without a guest has no migration, and how a forecast of a reboot looks. */
export async function seeForecastOfReboot(page: Page, group: string) {
  const row = dialog(page).getByRole("row", { name: group });
  await visit(page, `groups/${group}`);
  await button(page, "Move").click();
  await shows(row, "Online");
  assert.equal(await kindField(page).or(row.locator(".tag")).count(), 0);
  await finishDialog(page, "Cancel");

  const guests = "<b>vm</b> would reboot: it has a passed-through device";
  await page.route("**/whatif", async (route) => {
    const response = await route.fetch();
    const forecast = await response.json();
    for (const effect of forecast.groups) Object.assign(effect, { migration: "none", guests });
    await route.fulfill({ response, json: forecast });
  });
  await button(page, "Move").click();
  await shows(dialog(page).getByRole("alert"), `would reboot in ${group}`);
  await shows(row, guests);
  await row.locator(".tag.bad", { hasText: "Reboot" }).waitFor();
  await finishDialog(page, "Cancel");
  await page.unrouteAll({ behavior: "wait" });
}
