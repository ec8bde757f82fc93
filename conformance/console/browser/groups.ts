// The steps that relate groups to each other, and that act on several.

import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { expectRefusal } from "./errors";
import { inspect } from "./inspect";
import { button, dialog, finishDialog, pickFromMenu, sendDirectly, shows, visit } from "./page";

async function askForBatch(page: Page, action: string, groups: string[]) {
  await visit(page, "groups");
  await page.getByLabel("Select all").check();
  await button(page, "Clear").click();
  for (const name of groups) await page.getByLabel(`Select ${name}`, { exact: true }).check();
  await button(page, action).click();
}

const rowOf = (page: Page, name: string) => dialog(page).getByRole("row", { name });

/** Starts three groups. The last one is accepted, and then fails. */
export async function startSeveral(page: Page, first: string, second: string, broken: string) {
  await askForBatch(page, "Bring online", [first, second, broken]);
  await shows(dialog(page), "3 groups would be online");
  await button(dialog(page), "Bring online").click();
  await shows(dialog(page), "2 done, 1 not completed");
  await shows(rowOf(page, broken), "Failed", "See why");
  await inspect(page, "batch-results");
  await finishDialog(page, "Close");
  await inspect(page, "group-selection");
}

export async function moveSeveral(page: Page, node: string, locked: string, ...groups: string[]) {
  expectRefusal(409, /move$/);
  await askForBatch(page, "Move", [locked, ...groups]);
  await dialog(page).getByLabel("Destination").selectOption(node);
  await shows(dialog(page), "would refuse this for 1 group", `to ${node}`);
  await inspect(page, "batch-move");
  await button(dialog(page), "Move").click();
  await shows(dialog(page), `${groups.length} done, 1 refused`);
  await shows(rowOf(page, locked), "Refused", "locked");
  await finishDialog(page, "Close");
}

export async function stopSeveral(page: Page, dependent: string, ...groups: string[]) {
  await askForBatch(page, "Take offline", groups);
  await shows(
    dialog(page),
    `depend on them: ${dependent}.`,
    `${groups.length} groups would not be online`,
  );
  await inspect(page, "batch-offline");
  await button(dialog(page), "Take offline").click();
  await shows(dialog(page), `${groups.length} done.`);
  await finishDialog(page, "Close");
}

async function tickProvider(page: Page, group: string, provider: string) {
  await visit(page, `groups/${group}`);
  await button(page, "Edit dependencies").click();
  await dialog(page).getByRole("group", { name: "Starts after" }).getByLabel(provider).check();
}

/** Adds a dependency, fails to add its reverse, and finds it in the provider's warnings. */
export async function startAfter(page: Page, group: string, provider: string) {
  const card = page.getByRole("region", { name: "Dependencies between groups" });
  await tickProvider(page, group, provider);
  await inspect(page, "group-dependencies");
  await finishDialog(page, "Save");
  await shows(card, provider);

  expectRefusal(400, /groups/);
  await tickProvider(page, provider, group);
  await button(page, "Save").click();
  await dialog(page).getByRole("alert").getByText("would wait for each other").waitFor();
  await finishDialog(page, "Cancel");
  await shows(card, group);

  await button(page, "Take offline").click();
  await shows(dialog(page), `depend on it: ${group}.`);
  await finishDialog(page, "Cancel");
  await pickFromMenu(page, "More actions", "Delete");
  await shows(dialog(page), `depend on it: ${group}.`, "would not be online");
  await inspect(page, "delete-group");
  await finishDialog(page, "Cancel");
}

/** Creates a soft rule for two groups that share a node, and then makes it hard. */
export async function keepApart(page: Page, rule: string, first: string, second: string) {
  const table = page.getByRole("table", { name: "Affinity rules" });
  await visit(page, "rules");
  await button(page, "Create rule").click();
  await dialog(page).getByLabel("Name", { exact: true }).fill(rule);
  await dialog(page).getByLabel(first).check();
  await dialog(page).getByLabel("Soft").check();
  await finishDialog(page, "Create rule");
  await shows(table, rule);
  await inspect(page, "rules");

  await visit(page, `groups/${second}`);
  await button(page, "Add to a rule").click();
  await dialog(page).getByRole("combobox").selectOption(rule);
  await inspect(page, "join-rule");
  await finishDialog(page, "Add");
  await shows(table, first, "Violated");
  await inspect(page, "group");
  await pickFromMenu(page, `Actions for ${rule}`, "Edit");
  await dialog(page).getByLabel("Soft").uncheck();
  await shows(dialog(page), "moves running groups");
  await inspect(page, "edit-rule");
  await finishDialog(page, "Save");
  await shows(table, "Hard", "Met");
}

/** Deletes a rule. The first attempt fails, because another client has changed its groups. */
export async function deleteRule(page: Page, rule: string) {
  await visit(page, "rules");
  await pickFromMenu(page, `Actions for ${rule}`, "Delete");
  await sendDirectly(page, "PATCH", `affinity-rules/${encodeURIComponent(rule)}`, `{"groups":[]}`);
  await button(dialog(page), "Delete").click();
  await shows(dialog(page), "Another client has changed this");
  await inspect(page, "delete-rule");
  await finishDialog(page, "Cancel");
  await page.getByRole("table").getByRole("link").first().waitFor({ state: "detached" });
  await pickFromMenu(page, `Actions for ${rule}`, "Delete");
  await finishDialog(page, "Delete");
  await shows(page.getByRole("main"), "No affinity rules");
}

export async function countGroupsOnce(page: Page) {
  await visit(page, "overview");
  const total = (await page.locator(".tile strong").first().innerText()).replace(/.* of /, "");
  await visit(page, "groups");
  await shows(page.locator(".page-head"), `${total} groups.`);
  assert.equal(await page.locator("tbody tr").count(), Number(total));
}
