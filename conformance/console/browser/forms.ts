// The steps that fill in forms, and that find things.

import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { expectRefusal } from "./errors";
import { inspect } from "./inspect";
import {
  button,
  dialog,
  downloaded,
  finishDialog,
  pickFromMenu,
  sendDirectly,
  shows,
  taskEnds,
  visit,
} from "./page";

/** Creates a role with an address that has no prefix length, after some slips of the hand. */
export async function createRoleClumsily(
  page: Page,
  name: string,
  command: string,
  address: string,
) {
  await button(page, "Create role").click();
  const form = dialog(page);
  await form.getByLabel("Name", { exact: true }).fill(name);
  await page.keyboard.press("Escape");
  await shows(form, "Discard your input?");
  assert.doesNotMatch(
    await form.getByLabel("Type", { exact: true }).innerText(),
    /stonith|Witness/,
  );
  await form.getByRole("searchbox").fill("systemd");
  await form.getByLabel("ServiceName").waitFor();
  await form.getByRole("searchbox").fill("program");
  await form.getByLabel("CommandLine").fill(command);
  await form.getByLabel("IP address", { exact: true }).fill("203.0.113.7");
  await button(form, "Create role").click();
  await shows(form.getByRole("alert"), "No network of the cluster");
  await inspect(page, "create-role");
  await form.getByLabel("IP address", { exact: true }).fill(address);
  await finishDialog(page, "Create role");
  await taskEnds(page, `Bring ${name} online`, "Online on");
}

/** Creates an offline role with a container, from only a name, an image and a port. */
export async function createContainer(page: Page, name: string) {
  await visit(page, "groups");
  await button(page, "Create role").click();
  const form = dialog(page);
  await form.getByLabel("Type", { exact: true }).selectOption("Container");
  await form.getByLabel("Image").fill("localhost/shop:1");
  await form.getByLabel("HealthCheck", { exact: true }).fill("8080");
  await form.getByLabel("Name", { exact: true }).fill(name); // fails if two fields match
  await form.getByLabel("Bring the role online").uncheck();
  await finishDialog(page, "Create role");
}

/** Checks what createContainer has stored. */
export async function seeContainerName(page: Page, resource: string, want: string) {
  const list: { name: string; private?: boolean; value?: unknown }[] = await page.evaluate(
    async (path) => (await fetch(path, { headers: { "X-Requested-With": "test" } })).json(),
    `api/v1/resources/${encodeURIComponent(resource)}/properties`,
  );
  assert.equal(list.find((p) => p.private && p.name === "Name")?.value, want);
  assert.equal(list.find((p) => p.name === "HealthCheck")?.value, "8080");
  assert.equal(list.find((p) => p.name === "KeepTrying")?.value, 1);
}

export async function searchFor(page: Page, text: string, result: string) {
  await button(page, "Search").click();
  await dialog(page).getByRole("combobox").fill(text);
  await dialog(page).getByRole("option", { name: result, selected: true }).waitFor();
  await inspect(page, "search");
  await finishDialog(page, "Close");
}

/** Sets FailoverPeriod to 9 and CleanStopTime to 500, while another client changes the group. */
export async function editAgainstOthers(page: Page, group: string) {
  const [path, main] = [`groups/${group}/properties`, page.getByRole("main")];
  const interfere = (common: object) =>
    sendDirectly(page, "PATCH", path, JSON.stringify({ common }));
  await visit(page, path);
  assert.deepEqual(await main.locator("h2").allInnerTexts(), [
    "General",
    "Failover",
    "Failback",
    "Placement",
    "Start",
  ]);
  await main.getByLabel("FailoverPeriod").fill("9");
  await main.getByLabel("CleanStopTime").fill("500");
  await main.getByRole("link", { name: "Timeline" }).click();
  await finishDialog(page, "Keep editing");

  await interfere({ FailoverPeriod: 8 });
  await button(page, "Save").dblclick({ delay: 100 });
  await shows(main, "another client has set FailoverPeriod to “8”");
  await inspect(page, "group-properties");

  // A change between the form's last read and its write is caught by If-Match.
  expectRefusal(412, /properties$/);
  await page.route("**/properties", async (route) => {
    if (route.request().headers()["if-match"]) await interfere({ Description: "theirs" });
    await route.continue();
  });
  await button(page, "Save").click();
  await shows(main, "Another change arrived");
  await page.unrouteAll({ behavior: "wait" });
  await button(page, "Save").click();
  await shows(main, "Saved.", "theirs");

  await main.getByRole("searchbox").fill("PersistentState");
  await main.getByRole("status", { name: "PersistentState" }).waitFor();
  await main.getByRole("searchbox").clear();
}

export async function seeSections(page: Page, resource: string) {
  const main = page.getByRole("main");
  await visit(page, `resources/${resource}/properties`);
  assert.equal(await main.locator("form label").first().innerText(), "CommandLine");
  await inspect(page, "resource-properties");
  await visit(page, "cluster");
  await shows(main, "Start and shutdown");
  assert.doesNotMatch(await main.innerText(), /EnableSharedVolumes|SecurityLevel|Other settings/);
  await inspect(page, "settings");

  await main.getByRole("searchbox").fill("ClusSvcHangTimeout");
  await main.getByLabel("ClusSvcHangTimeout").fill("10");
  await shows(main, "ClusSvcHangTimeout has no effect");
  await button(page, "Save").click();
  await shows(main, "Saved. ClusSvcHangTimeout has no effect");
}

/** Ticks two providers, which the resource must then need both. */
export async function dependOnBoth(page: Page, resource: string, ...providers: string[]) {
  await visit(page, "resources");
  await inspect(page, "resources");
  await page.getByRole("searchbox").fill(resource);
  await page.getByRole("link", { name: "Cluster Name" }).waitFor({ state: "detached" });
  await pickFromMenu(page, `Actions for ${resource}`, "Dependencies");
  for (const name of providers) await dialog(page).getByLabel(name).check();
  await button(page, "Add alternatives").click();
  await inspect(page, "resource-dependencies");
  await finishDialog(page, "Save");
  await page.getByRole("link", { name: resource }).click();
  await shows(page.getByRole("main"), providers.join(" and "));
  await pickFromMenu(page, "More actions", "Delete");
  await shows(dialog(page), "nothing stops");
  await finishDialog(page, "Delete");
}

export async function seeDisks(page: Page) {
  await visit(page, "disks");
  await page.getByRole("table", { name: "Disks" }).or(page.getByText("no disks")).waitFor();
  await inspect(page, "disks");
}

/** Checks that a resource has written a text on each of the nodes, in their order. */
export async function seeMergedOutput(
  page: Page,
  resource: string,
  text: string,
  ...nodes: string[]
) {
  await visit(page, `resources/${resource}`);
  await page.getByLabel("Filter lines").fill(text);
  await shows(page.getByRole("log"), ...nodes);
  await inspect(page, "output");
  const lines = (await downloaded(page, "Download")).trim().split("\n");
  assert(lines.every((line) => line.includes(text)));
  assert.deepEqual([...new Set(lines.map((line) => line.split(" ")[1]))], nodes);
}
