// Uses the manual's site as a reader does. The arguments are the paths of Chromium and of the site.
const assert = require("node:assert/strict");
const { pathToFileURL } = require("node:url");
const { chromium } = require("playwright-core");

async function main(executablePath, directory) {
  const site = `${pathToFileURL(directory)}/`;
  const browser = await chromium.launch({ executablePath });
  const page = await browser.newPage({ viewport: { width: 1360, height: 860 } });
  page.setDefaultTimeout(60_000);
  const faults = [];
  page.on("request", (request) => {
    if (!request.url().startsWith(site)) faults.push(`request for ${request.url()}`);
  });
  page.on("requestfailed", (request) => faults.push(`no answer for ${request.url()}`));
  page.on("pageerror", (error) => faults.push(error.stack));

  /** Searches, and follows the first result. */
  async function find(words, want) {
    await page.getByRole("searchbox").fill(words);
    await page.locator("#results a").first().waitFor();
    const before = page.url();
    await page.keyboard.press("Enter");
    await page.waitForURL((url) => url.href !== before);
    assert.equal(page.url(), site + want, `first result for "${words}"`);
    assert.equal(await page.locator(":target").count(), 1, `heading of ${want}`);
  }

  await page.goto(`${site}index.html`);
  await find("quorum is lost", "guides/quorum-lost.html#quorum-is-lost");
  // The reader cannot see the words that follow the language of a code block.
  assert.ok((await page.locator("pre code.language-console").count()) > 0, "code blocks");
  assert.doesNotMatch(await page.locator("main").innerText(), /```|SURVIVOR/);

  await find("failovers placement", "explanations/concepts.html#failover-and-placement");
  const widths = await page.locator("main img").evaluateAll((all) => all.map((i) => i.naturalWidth));
  assert.ok(widths.length > 0 && !widths.includes(0), `diagrams have the widths ${widths}`);

  // The last word may be incomplete, and each match is marked.
  await page.getByRole("searchbox").fill("FailoverThre");
  await page.locator("#results mark", { hasText: /^FailoverThreshold$/ }).first().waitFor();

  await page.getByRole("searchbox").fill("quorum (xyzzy");
  await page.getByText("Sections with all of these words: 0").waitFor();
  await page.keyboard.press("Escape");

  // In a narrow window the menu leads to the pages, and only a wide table scrolls sideways.
  await page.setViewportSize({ width: 400, height: 800 });
  await page.getByRole("button", { name: "Menu" }).click();
  await page.locator("summary", { hasText: /^Reference$/ }).click();
  await page.locator("summary", { hasText: /^Settings$/ }).click();
  await page.locator('#pages a[href$="/properties.html"]').click();
  await page.waitForURL(`${site}reference/properties.html`);
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= 400), "page width");

  assert.deepEqual(faults, []);
  await browser.close();
}

main(...process.argv.slice(2)).catch((error) => {
  console.error(error);
  process.exit(1);
});
