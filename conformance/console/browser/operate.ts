// The steps of an administrator's work.

import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { endOutage } from "./errors";
import { inspect } from "./inspect";
import { button, dialog, downloaded, shows, taskEnds, visit } from "./page";

export async function see(page: Page, path: string, ...texts: string[]) {
  await visit(page, path);
  await shows(page.getByRole("main"), ...texts);
}

export async function createRole(page: Page, name: string, command: string, address: string) {
  await button(page, "Create role").click();
  const form = dialog(page);
  await form.getByLabel("Name", { exact: true }).fill(name);
  await form.getByLabel("CommandLine").fill(command);
  await form.getByLabel("IP address", { exact: true }).fill("no address");
  await button(form, "Create role").click();
  await shows(form.getByRole("alert"), "is not an address");
  await form.getByLabel("IP address", { exact: true }).fill(address);
  await button(form, "Create role").click();
  await taskEnds(page, `Bring ${name} online`, "Online on");

  const vertex = (resource: string) => page.locator(".vertex", { hasText: `${name} ${resource}` });
  await shows(vertex("service"), "Online");
  const [first, second] = [
    await vertex("address").boundingBox(),
    await vertex("service").boundingBox(),
  ];
  assert(
    first && second && first.x + first.width < second.x,
    "the address comes first in the graph",
  );
  assert.equal(await page.locator(".edge").count(), 1);
}

export async function seeOutput(page: Page, resource: string, text: string) {
  await page.locator(".vertex", { hasText: resource }).click();
  await shows(page.getByRole("log"), text);
}

export async function setProperty(page: Page, path: string, name: string, value: string) {
  await visit(page, path);
  await page.getByRole("spinbutton", { name, exact: true }).fill(value);
  await button(page, "Save").click();
  await shows(page.getByRole("main"), "Saved.");
}

export async function seeProperty(page: Page, name: string, value: string) {
  const input = await page.getByLabel(name, { exact: true }).elementHandle();
  await page.waitForFunction(([e, want]) => (e as HTMLInputElement).value === want, [input, value]);
}

/** Chooses the longest lease, and checks that the way back warns. */
export async function chooseTiming(page: Page) {
  await see(page, "cluster", "The profile is custom", "4.75 s");
  await button(page, "Use tolerant").click();
  await shows(dialog(page), "The lease is 22 s");
  await button(dialog(page), "Use profile").click();
  await shows(page.getByRole("main"), "The profile is tolerant. The lease is 22 s");
  await seeProperty(page, "SameSubnetThreshold", "88");
  const field = page.locator(".field", { hasText: "it sets the lease" });
  assert.equal(await field.count(), 4);
  assert.equal(await button(field, "Use default").count(), 0);
  await button(page, "Use standard").click();
  await shows(dialog(page), "shortens the lease from 22 s to 4.75 s");
  await button(dialog(page), "Cancel").click();
}

export async function followAdvice(page: Page, action: string) {
  await shows(page.locator(".problems"), `choose “${action}”`);
  assert.doesNotMatch(await page.locator(".problems").innerText(), /clusctl/);
  await button(page.locator(".problems"), action).first().click();
  await shows(page.getByRole("main"), "All is well");
}

export async function maintain(page: Page, group: string) {
  await visit(page, `groups/${group}`);
  await button(page, "More actions").click();
  await page.getByRole("menuitem", { name: "Start maintenance" }).click();
  await button(dialog(page), "Start maintenance").click();
  await button(page, "End maintenance").waitFor();
  await see(page, "", "maintenance");
  await visit(page, `groups/${group}`);
  await button(page, "End maintenance").click();
  await button(page, "End maintenance").waitFor({ state: "detached" });
}

export async function backUp(page: Page, file: string) {
  await see(page, "cluster", "No backup has been made");
  const download = page.waitForEvent("download");
  await button(page, "Download backup").click();
  await (await download).saveAs(file);
  await shows(page.getByRole("main"), "The last backup was made");
}

export async function validate(page: Page) {
  await visit(page, "validation");
  await button(page, "Run validation").click();
  await shows(page.getByRole("main"), "Validation found", "Passed", "Clocks");
  await page.reload();
  await page.getByRole("heading", { name: /warnings in \d+ checks?$/ }).waitFor();
  await inspect(page, "validation");
  assert.match(await downloaded(page, "Download report"), /"title": "Clocks"/);
}

export async function move(page: Page, group: string, node: string) {
  await visit(page, `groups/${group}`);
  await button(page, "Move").click();
  await dialog(page).getByLabel("Destination").selectOption(node);
  await shows(dialog(page).getByRole("row", { name: group }), node, "Online");
  await button(dialog(page), "Move").click();
  await taskEnds(page, `Move ${group} to ${node}`, `Online on ${node}`);
}

/** Waits until the page that is open shows its group online on a node. */
export async function seeOwner(page: Page, group: string, node: string) {
  await visit(page, `groups/${group}`);
  await page
    .locator(".page-head", { hasText: `On ${node}` })
    .getByText("Online", { exact: true })
    .waitFor();
}

/** Waits until the page gets its events from a node. The user must not have to log in again. */
export async function seeReconnected(page: Page, node: string) {
  await shows(page.locator(".brand"), `Live from ${node}`);
  endOutage();
}

export async function readReason(
  page: Page,
  group: string,
  kind: string,
  from: string,
  to: string,
) {
  await visit(page, "timeline");
  const entry = page
    .getByRole("listitem")
    .filter({ has: page.getByRole("link", { name: group, exact: true }), hasText: kind });
  await shows(entry, `${from} to ${to}`, "Cause", "Rule");
  assert.match(
    await entry.getByRole("definition").first().innerText(),
    new RegExp(`${from}|drain`),
  );
}

export async function drain(page: Page, node: string, group: string) {
  await visit(page, `nodes/${node}`);
  await button(page, "Drain").click();
  await shows(dialog(page).getByRole("row", { name: group }), `${node} to NODE`);
  await button(dialog(page), "Drain").click();
  await taskEnds(page, `Drain ${node}`, "paused and empty");
  await shows(page.getByRole("main"), "Paused", "No group is on this node");
}

export async function resume(page: Page, node: string) {
  await visit(page, `nodes/${node}`);
  await button(page, "Resume").click();
  await dialog(page).getByRole("combobox").selectOption("Move them back now");
  await button(dialog(page), "Resume").click();
  await button(page, "Drain").waitFor();
}

export async function deleteGroup(page: Page, group: string) {
  await visit(page, "groups");
  await button(page, `Actions for ${group}`).click();
  await page.getByRole("menuitem", { name: "Delete" }).click();
  assert(await button(dialog(page), "Delete").isDisabled(), "deleting needs a typed confirmation");
  await dialog(page).getByRole("textbox").fill("delete");
  await button(dialog(page), "Delete").click();
  await page.getByRole("link", { name: group, exact: true }).waitFor({ state: "detached" });
}

export async function startClone(page: Page, clone: string) {
  await visit(page, "clones");
  await button(page.getByRole("region", { name: clone }), "Bring online").click();
  await page.getByRole("row").getByText("Primary", { exact: true }).waitFor();
}

/** Creates a database, after an attempt with an address that the cluster cannot carry. */
export async function createDatabase(
  page: Page,
  name: string,
  address: string,
  ...nodes: string[]
) {
  await visit(page, "clones");
  await button(page, "New database").click();
  await dialog(page).getByLabel("Name").fill(name);
  await dialog(page).getByLabel("IP address").fill("203.0.113.7/24");
  await button(dialog(page), "Create database").click();
  await shows(dialog(page), "no network of the cluster");
  await dialog(page).getByLabel("IP address").fill(address);
  await dialog(page).getByLabel("Port", { exact: true }).fill("5434");
  for (const node of nodes) await dialog(page).getByLabel(node).check();
  await button(dialog(page), "Create database").click();
  await shows(dialog(page), "PGPASSWORD=", `psql -h ${address.split("/")[0]} -p 5434 -U postgres`);
  await button(dialog(page), "Close").click();
}

export async function seeBackups(page: Page, database: string, ...texts: string[]) {
  await visit(page, `clones/${database}`);
  const card = page.getByRole("region", { name: database, exact: true });
  await button(card, "Refresh backups").click();
  await shows(card, ...texts);
}

export async function switchOver(page: Page, instance: string) {
  const row = page.getByRole("row", { name: instance });
  await button(row, "Make primary").click();
  await button(dialog(page), "Switch over").click();
  await row.getByText("Primary", { exact: true }).waitFor();
}

/** Checks that the group of a clone's instance offers nothing that the cluster would refuse. */
export async function instanceStays(page: Page, instance: string) {
  await visit(page, "groups");
  await shows(page.getByRole("row", { name: instance }), "Instance of");
  await button(page, `Actions for ${instance}`).click();
  await page.getByRole("menuitem", { name: "Rename" }).waitFor();
  const offered = await page.getByRole("menuitem", { name: /^(Move|Delete)/ }).allTextContents();
  if (offered.length > 0) throw new Error(`${instance} offers ${offered.join(", ")}`);
  await page.keyboard.press("Escape");
}

/** Checks that a running resource shows why it cannot be deleted. */
export async function cannotDelete(page: Page, resource: string) {
  await visit(page, `resources/${resource}`);
  await button(page, "More actions").first().click();
  await shows(page.getByRole("menuitem", { name: "Delete", disabled: true }), "offline first");
  await page.keyboard.press("Escape");
}

/** Checks that the page names the loss of quorum, and does so again after a reload. */
export async function seeNoQuorum(page: Page, unreachable: string) {
  const texts = ["No quorum on", `cannot reach ${unreachable}`, "What to do"];
  await shows(page.getByRole("alert"), ...texts);
  assert.equal(await page.getByRole("alert").getByRole("link").count(), 0);
  await page.reload();
  await shows(page.getByRole("alert"), ...texts);
}
