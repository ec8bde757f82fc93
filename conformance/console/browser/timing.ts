// The measurements of the benchmark. Times are milliseconds by the page's own clock.

import type { Page } from "playwright-core";
import { button, finishDialog, shows, visit } from "./page";

/** Runs in the page. Returns the time of the first paint after an element with the text exists. */
async function painted([selector, text]: readonly [string, string]) {
  const present = () =>
    [...document.querySelectorAll(selector)].some((e) => e.textContent?.includes(text));
  while (!present()) await new Promise(requestAnimationFrame);
  await new Promise((resolve) => setTimeout(resolve));
  return performance.now();
}

/** Loads the first page with an empty cache, until it shows its verdict and the applications. */
export async function timeFirstPage(page: Page, groups: string) {
  await visit(page, "");
  const devtools = await page.context().newCDPSession(page);
  await devtools.send("Network.clearBrowserCache");
  await page.reload({ waitUntil: "commit" });
  const verdict = [".page:has(td) .verdict", "The cluster survives"] as const;
  const time = await page.evaluate(painted, verdict);
  await shows(page.locator(".page-head"), `${Number(groups).toLocaleString("en")} applications`);
  await shows(page.getByRole("main"), "1 to 50 of");
  return time;
}

/** Returns the compressed size of the files that the last load of the page transferred. */
export const assetBytes = (page: Page) =>
  page.evaluate(() =>
    performance
      .getEntries()
      .filter((e) => e instanceof PerformanceResourceTiming && !e.name.includes("/api/"))
      .reduce((sum, e) => sum + (e as PerformanceResourceTiming).encodedBodySize, 0),
  );

/** Changes a description behind the console's back, so that only the event stream can report it. */
export async function timeChange(page: Page, group: string) {
  await visit(page, "groups");
  await shows(page.getByRole("table"), group);
  const text = `changed at ${Date.now()}`;
  const seen = page.evaluate(painted, ["td", text] as const);
  const sent = await page.evaluate(
    async ([name, Description]) => {
      const start = performance.now();
      const response = await fetch(`api/v1/groups/${name}/properties`, {
        method: "PATCH",
        headers: { "X-Requested-With": "test", "Content-Type": "application/json" },
        body: JSON.stringify({ common: { Description } }),
      });
      if (!response.ok) throw new Error(await response.text());
      return start;
    },
    [group, text],
  );
  return (await seen) - sent;
}

export async function timeList(page: Page, path: string, row: string) {
  await visit(page, "rules");
  const seen = page.evaluate(painted, ["td", row] as const);
  const start = await page.evaluate((hash) => {
    location.hash = hash;
    return performance.now();
  }, `#/${path}`);
  return (await seen) - start;
}

export async function timeForecast(page: Page) {
  await visit(page, "groups");
  await page.getByLabel("Select all").check();
  const start = await page.evaluate(() => performance.now());
  await button(page, "Move").click();
  const end = await page.evaluate(painted, [".forecast td", "Group"] as const);
  await finishDialog(page, "Cancel");
  return end - start;
}
