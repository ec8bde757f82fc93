// Builds the console into ../dist, which clusd embeds. With --check it changes nothing, and fails
// if ../dist differs from the source.

import { build } from "esbuild";
import fs from "node:fs";
import path from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";

const root = import.meta.dirname;
const dist = path.join(root, "../dist");

/**
 * Returns the licence texts of the packages that the given source files belong to.
 * @param {string[]} inputs
 */
function licenses(inputs) {
  const dirs = inputs.flatMap((file) => /^node_modules\/(@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? []);
  const texts = [...new Set(dirs)].sort().map((dir) => {
    const read = (/** @type {string} */ name) =>
      fs.readFileSync(path.join(root, dir, name), "utf8");
    const { name, version } = JSON.parse(read("package.json"));
    return `== ${name} ${version} ==\n\n${read("LICENSE").trim()}\n`;
  });
  return ["The console of clusd contains these works.\n", ...texts].join("\n");
}

/** Returns the content of each file of the console by name. */
async function bundle() {
  const result = await build({
    absWorkingDir: root,
    entryPoints: { app: "src/main.tsx", index: "src/index.html", icon: "src/icon.svg" },
    loader: { ".html": "copy", ".svg": "copy", ".woff2": "file" },
    assetNames: "[name]",
    outdir: dist,
    bundle: true,
    minify: true,
    format: "esm",
    target: ["chrome123", "firefox124", "safari17.5"],
    legalComments: "none",
    metafile: true,
    write: false,
  });
  const files = new Map(
    result.outputFiles.map((file) => [path.basename(file.path), Buffer.from(file.contents)]),
  );
  return files.set("licenses.txt", Buffer.from(licenses(Object.keys(result.metafile.inputs))));
}

const check = process.argv.includes("--check");
const files = await bundle();
fs.mkdirSync(dist, { recursive: true });
const stored = fs.readdirSync(dist).map((name) => name.replace(/\.gz$/, ""));
for (const name of new Set([...files.keys(), ...stored])) {
  const file = path.join(dist, name + ".gz");
  const content = files.get(name);
  // The contents are compared uncompressed, because versions of zlib compress differently.
  if (fs.existsSync(file) && content?.equals(gunzipSync(fs.readFileSync(file)))) continue;
  if (check) {
    console.error(
      `internal/frontend/console/dist/${name}.gz differs from its source; run make console`,
    );
    process.exitCode = 1;
  } else if (content) {
    fs.writeFileSync(file, gzipSync(content, { level: 9 }));
  } else {
    fs.rmSync(file);
  }
}
