// The steps that read about applications and their incidents.

import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { inspect } from "./inspect";
import { shows, visit } from "./page";

/** Waits until the first page has exactly one row with the name, which has the texts. */
export async function seeApplication(page: Page, name: string, ...texts: string[]) {
  await visit(page, "");
  const row = page.getByRole("row").filter({ has: page.getByRole("link", { name }) });
  await shows(row, ...texts);
  assert.equal(await row.count(), 1);
}

/** Follows the link to an application, and checks that the page shows an incident with the texts. */
export async function seeIncident(page: Page, name: string, ...texts: string[]) {
  const incident = page.getByRole("region", { name: "Incidents" }).getByRole("listitem");
  await visit(page, "");
  await inspect(page, "applications");
  await page.getByRole("table").getByRole("link", { name, exact: true }).click();
  await shows(incident, ...texts);
  const days = page.getByRole("list", { name: "Days" }).getByRole("listitem");
  await days.filter({ hasText: "down for" }).first().waitFor();
  assert.equal(await days.count(), 30);
  await inspect(page, "application");
  await visit(page, "timeline");
  await shows(incident.filter({ hasText: name }), ...texts);
  await inspect(page, "timeline");
}
