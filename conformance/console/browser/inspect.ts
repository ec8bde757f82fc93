import assert from "node:assert/strict";
import { join } from "node:path";
import axe from "axe-core";
import type { Page } from "playwright-core";

declare const window: { axe?: typeof axe };

/** Checks the current view with axe-core. With CONSOLE_SHOTS it also saves NAME.png there. */
export async function inspect(page: Page, name: string) {
  const shots = process.env.CONSOLE_SHOTS;
  if (shots) await page.screenshot({ path: join(shots, `${name}.png`) });
  if (await page.evaluate(() => !window.axe)) await page.evaluate(axe.source);
  const findings = await page.evaluate(async () => {
    const results = await window.axe?.run({ resultTypes: ["violations"], preload: false });
    return results?.violations.flatMap((v) =>
      v.nodes.map((n) => `${v.id}: ${n.html}\n${n.failureSummary}`),
    );
  });
  assert.deepEqual(findings, [], `axe-core has findings in ${name}:\n${findings?.join("\n")}`);
}
