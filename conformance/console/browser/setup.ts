// The steps that set a cluster up. Each checks its views and dialogs with axe-core.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import type { Page } from "playwright-core";
import { expectRefusal } from "./errors";
import { inspect } from "./inspect";
import { button, dialog, shows, taskEnds, visit } from "./page";

const card = (page: Page, name: string) => page.getByRole("region", { name, exact: true });
const field = (page: Page, label: string) => dialog(page).getByLabel(label, { exact: true });
const rowOf = (page: Page, title: string, name: string) =>
  card(page, title).getByRole("row", { name: new RegExp(`^${name} `) });

/** Checks the dialog if the view has a name, presses its button and waits until it has closed. */
async function finish(page: Page, label: string, view?: string) {
  if (view) await inspect(page, `setup-${view}`);
  await button(dialog(page), label).click();
  await dialog(page).waitFor({ state: "detached" });
}

async function choose(page: Page, title: string, name: string, item: string) {
  await button(card(page, title), `Actions for ${name}`).click();
  await page.getByRole("menuitem", { name: item }).click();
}

async function typeToConfirm(page: Page, label: string) {
  assert(await button(dialog(page), label).isDisabled());
  await dialog(page).getByLabel("to confirm").fill(label);
}

/** Sends a request behind the console's back, as a second administrator would. */
const request = (page: Page, method: string, path: string, body: object) =>
  page.evaluate(
    async ({ path, ...init }) => {
      const headers = { "X-Requested-With": "test", "Content-Type": "application/json" };
      const response = await fetch(`api/v1/${path}`, { ...init, headers });
      if (!response.ok) throw new Error(await response.text());
    },
    { path, method, body: JSON.stringify(body) },
  );

const statusWithToken = (page: Page, secret: string) =>
  page.evaluate(async (Authorization) => {
    const response = await fetch("api/v1/session", {
      credentials: "omit",
      headers: { Authorization },
    });
    return response.status;
  }, `Bearer ${secret}`);

export async function useProfile(page: Page, profile: string) {
  await visit(page, "cluster");
  await button(page, `Use ${profile}`).click();
  await finish(page, "Use profile");
  await shows(card(page, "Timing"), `The profile is ${profile}`);
}

async function enterPassword(page: Page, password: string, repeated = password) {
  await field(page, "New password").fill(password);
  await field(page, "Repeat the password").fill(repeated);
}

/** Adds a read-only account, with a typing error at first, and then changes its password. */
export async function addAccount(page: Page, name: string, password: string) {
  await visit(page, "access");
  await button(page, "Add account").click();
  await field(page, "Name").fill(name);
  await enterPassword(page, "First-1-First", "First-1-Frist");
  await button(dialog(page), "Add account").click();
  await shows(dialog(page), "passwords differ");
  await enterPassword(page, "First-1-First");
  await finish(page, "Add account", "add-account");
  await shows(rowOf(page, "Accounts", name), "Read-only");
  await choose(page, "Accounts", name, "Set password");
  await enterPassword(page, password);
  await finish(page, "Set password", "password");
}

/** The account has read access through a group. */
export async function grantAndBlock(page: Page, name: string) {
  const account = rowOf(page, "Accounts", name);
  await visit(page, "access");
  await button(page, "Grant access").click();
  await field(page, "Account or group").fill(name);
  await field(page, "Access").selectOption("Full access");
  await finish(page, "Save", "grant");
  await shows(account, "Full access");
  await choose(page, "Access list", name, "Change");
  await field(page, "Access").selectOption("Blocked");
  await finish(page, "Save");
  await shows(account, "No access");
  await shows(rowOf(page, "Access list", name), "Blocked");
  await choose(page, "Access list", name, "Remove");
  await finish(page, "Remove", "remove-access");
  await shows(account, "Read-only");
}

export async function issueAndRevokeToken(page: Page, account: string) {
  await visit(page, "access");
  await button(page, "New token").click();
  await field(page, "Name").fill("monitoring");
  await field(page, "Account").selectOption(account);
  await inspect(page, "setup-new-token");
  await button(dialog(page), "Create token").click();
  const secret = await dialog(page).locator("pre").innerText();
  await finish(page, "Close", "token");
  assert.equal(await statusWithToken(page, secret), 200);
  assert(!(await page.content()).includes(secret), "the page still has the secret");
  await shows(rowOf(page, "API tokens", "monitoring"), account, "Read-only");
  await inspect(page, "setup-access");
  await choose(page, "Accounts", account, "Delete");
  await shows(dialog(page), "would be revoked: monitoring");
  await finish(page, "Cancel", "delete-account");
  await choose(page, "API tokens", "monitoring", "Revoke");
  await finish(page, "Revoke", "revoke");
  assert.equal(await statusWithToken(page, secret), 401);
}

export async function retireAccount(page: Page, name: string) {
  await visit(page, "access");
  await choose(page, "Accounts", name, "Disable");
  await finish(page, "Disable", "disable");
  await shows(rowOf(page, "Accounts", name), "Disabled");
  await choose(page, "Accounts", name, "Enable");
  await taskEnds(page, `Enable ${name}`, "Done");
  await choose(page, "Accounts", name, "Delete");
  await finish(page, "Delete");
  await rowOf(page, "Accounts", name).waitFor({ state: "detached" });
}

const manifestOf = (group: string, node: string) => `groups:
  - name: Spare
  - name: ${group}
    preferredOwners: [${node}]
    state: online
    resources:
      - name: ${group} service
        type: Generic Application
        properties: {CommandLine: /bin/sleep 100000, CurrentDirectory: /}
`;

async function preview(page: Page, text: string) {
  await page.getByLabel("Manifest in YAML").fill(text);
  await button(page, "Preview changes").click();
}

/** Creates a group. Before that, an edit and a change of the cluster each make a preview void. */
export async function applyManifest(page: Page, group: string, node: string) {
  const [changes, text] = [card(page, "Changes"), manifestOf(group, node)];
  const apply = page.getByRole("button", { name: /^Apply/ });
  expectRefusal(400, /\/apply/);
  expectRefusal(412, /\/apply/);
  await visit(page, "manifest");
  await preview(page, "groups:\n  - name: A\n    <b>colour</b>: red\n");
  await shows(changes.getByRole("alert"), "manifest:3", "<b>colour</b>");
  await preview(page, "groups: [{name: Unwanted}]");
  await apply.waitFor();
  await page.getByLabel("Manifest in YAML").fill(text);
  await apply.waitFor({ state: "detached" });
  await page.getByRole("link", { name: "Quorum" }).click();
  await finish(page, "Keep editing", "unsaved");
  await button(page, "Preview changes").click();
  await shows(changes, "Spare", `${group} service`);
  await request(page, "POST", "groups", { name: "Spare" });
  await apply.dblclick({ delay: 100 });
  await shows(changes, "Nothing was applied");
  await button(page, "Preview changes").click();
  await shows(changes, `create group "${group}"`);
  await inspect(page, "setup-manifest");
  await apply.click();
  await shows(changes, "Applied.", "Done");
}

export async function exportMatches(page: Page, group: string) {
  await visit(page, "manifest");
  await button(page, "Export again").click();
  await button(page, "Preview changes").click();
  await shows(card(page, "Changes"), "already matches");
  assert.match(await page.getByLabel("Manifest in YAML").inputValue(), new RegExp(group));
}

export async function previewOnly(page: Page) {
  await visit(page, "manifest");
  await preview(page, "groups: [{name: Unwanted}]");
  await shows(card(page, "Changes").getByRole("table"), "Unwanted");
  assert.equal(await card(page, "Changes").getByRole("button").count(), 0);
  await page.getByRole("link", { name: "Quorum" }).click();
  await finish(page, "Discard and leave");
  await card(page, "Witness").waitFor();
}

export async function evict(page: Page, node: string, group: string) {
  await visit(page, `nodes/${node}`);
  await shows(card(page, "Cluster service"), "Version", "Uptime", "CPU");
  await inspect(page, "setup-node");
  await button(page, "More actions").click();
  await page.getByRole("menuitem", { name: "Evict" }).click();
  await shows(dialog(page).getByRole("row", { name: group }), `${node} to NODE`);
  await shows(dialog(page), "Afterwards the cluster has 1 vote");
  await typeToConfirm(page, "Evict");
  await finish(page, "Evict", "evict");
  await page.getByRole("table", { name: "Nodes" }).waitFor();
  await page.getByRole("link", { name: node }).waitFor({ state: "detached" });
}

async function testStore(page: Page, directory: string) {
  await field(page, "Location").fill(directory);
  await button(dialog(page), "Test the store").click();
}

export async function setWitness(page: Page, directory: string) {
  expectRefusal(409, /\/witness/);
  await visit(page, "quorum");
  await button(page, "Set a witness").click();
  await inspect(page, "setup-witness");
  await field(page, "Kind").selectOption("Mounted directory");
  await testStore(page, `${directory}/missing`);
  await shows(dialog(page).getByRole("alert"), "NODE1");
  await testStore(page, directory);
  await shows(dialog(page), "The store answers NODE");
  await finish(page, "Use as witness");
  await shows(card(page, "Witness"), directory, "Counts");
  await shows(page.locator(".verdict"), "3 votes");
  await inspect(page, "setup-quorum");
}

export async function changeWitness(page: Page, from: string, to: string) {
  await button(card(page, "Witness"), "Change").click();
  assert.equal(await field(page, "Location").inputValue(), from);
  await testStore(page, to);
  await shows(dialog(page), `It replaces ${from}`);
  await finish(page, "Use as witness", "confirm-witness");
  await shows(card(page, "Witness"), to, "Counts");
}

export async function removeWitness(page: Page) {
  await button(card(page, "Witness"), "Remove").click();
  await shows(dialog(page), "Afterwards the cluster has 1 vote");
  await finish(page, "Remove", "remove-witness");
  await button(page, "Use a machine").click();
  await field(page, "Name").fill("THIRD");
  await field(page, "IPv4 address").fill("192.0.2.14");
  await button(dialog(page), "Show the command").click();
  await shows(dialog(page), "clusd witness", "--node THIRD --addr 192.0.2.14");
  await button(dialog(page), "Revoke all join tokens").click();
  await taskEnds(page, "Revoke all join tokens", "Done");
}

/** Writes the command that adds a node to a file, and leaves the dialog open. */
export async function showJoinCommand(page: Page, file: string) {
  await visit(page, "nodes");
  await button(page, "Add node").click();
  await inspect(page, "setup-add-node");
  await button(dialog(page), "Show the command").click();
  await shows(dialog(page), "Waiting for the machine");
  await inspect(page, "setup-join");
  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await button(dialog(page), "Copy the command").click();
  await shows(dialog(page), "Copied.");
  await writeFile(file, await page.evaluate(() => navigator.clipboard.readText()));
}

export async function seeArrival(page: Page, node: string) {
  await shows(dialog(page), `${node} has joined, and is up`);
  await finish(page, "Close");
  await shows(page.getByRole("row", { name: node }), "CPU");
  await inspect(page, "setup-nodes");
}

export async function newClone(page: Page, name: string, type: string, ...nodes: string[]) {
  await visit(page, "clones");
  await button(page, "New clone").click();
  await field(page, "Name").fill(name);
  await field(page, "Type").selectOption(type);
  await dialog(page).getByLabel("One instance is the primary").check();
  for (const node of nodes) await field(page, node).check();
  await finish(page, "Create clone", "new-clone");
  await shows(card(page, name), "It is not online");
  assert(await button(card(page, name), "Make primary").first().isDisabled());
}

/** Adds a node and a description. The first attempt collides with another administrator's. */
export async function editClone(page: Page, name: string, node: string, description: string) {
  expectRefusal(412, /\/clones\//);
  await visit(page, `clones/${name}`);
  await button(page, "Edit").click();
  await field(page, node).check();
  await request(page, "PATCH", `clones/${name}`, { common: { Description: "theirs" } });
  await button(dialog(page), "Save").click();
  await shows(dialog(page), "Nothing was saved");
  await finish(page, "Cancel");
  await button(page, "Edit").click();
  assert.equal(await field(page, "Description").inputValue(), "theirs");
  await field(page, "Description").fill(description);
  await field(page, node).check();
  await dialog(page).getByText("Conditions and notifications").click();
  await finish(page, "Save", "edit-clone");
  await shows(rowOf(page, name, `${name}-${node}`).locator(".status"), "Online");
  await inspect(page, "setup-clone");
}

export async function deleteClone(page: Page, name: string) {
  await visit(page, `clones/${name}`);
  await button(page, "Take offline").click();
  await shows(dialog(page).getByRole("table"), `${name}-NODE1`);
  await finish(page, "Cancel");
  await button(page, "More actions").click();
  await page.getByRole("menuitem", { name: "Delete" }).click();
  await shows(dialog(page), "would not be online");
  await typeToConfirm(page, "Delete");
  await finish(page, "Delete", "delete-clone");
  await shows(page.getByRole("main"), "The cluster has no clones");
}

/** Finds the log of a node, and the account that changed something with the given name. */
export async function searchLogs(page: Page, node: string, account: string, changed: string) {
  const rows = page.locator("tbody tr");
  async function allRowsHave(text: string) {
    await rows.filter({ hasNotText: text }).first().waitFor({ state: "detached" });
    await rows.first().waitFor();
    assert.equal(await rows.filter({ hasNotText: text }).count(), 0);
  }
  await visit(page, "logs");
  await page.getByLabel("Node", { exact: true }).selectOption(node);
  await allRowsHave(node);
  await inspect(page, "setup-log");
  await visit(page, "logs/audit");
  await page.getByLabel("Search the log").fill(changed);
  await allRowsHave(changed);
  await shows(rows, account);
  await inspect(page, "setup-audit");
}
