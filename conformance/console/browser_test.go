//go:build system || long

package console

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
)

// modules holds the npm packages of the console, which include Playwright and esbuild.
const modules = "../../internal/frontend/console/web/node_modules"

// browser is a connection to browser/driver.ts, which controls one page of Chromium.
type browser struct {
	requests *json.Encoder
	answers  *json.Decoder
}

// buildDriver compiles the driver with all files of the directory browser, and returns its path.
func buildDriver(tb testing.TB) string {
	tb.Helper()
	need.Programs(tb, "chromium", "node")
	if _, err := os.Stat(modules); err != nil {
		tb.Fatalf("needs the npm packages that make console-deps installs: %v", err)
	}
	files, err := filepath.Glob("browser/*.ts")
	if err != nil {
		tb.Fatal(err)
	}
	for i, file := range files {
		files[i] = fmt.Sprintf("require(%q)", "./"+file)
	}
	driver := filepath.Join(tb.TempDir(), "driver.cjs")
	cmd := exec.CommandContext(tb.Context(), modules+"/.bin/esbuild", "--bundle", "--platform=node",
		"--packages=external", "--sourcemap=inline", "--outfile="+driver)
	cmd.Stdin = strings.NewReader(`require("./browser/driver").drive([` + strings.Join(files, ",") + "])")
	if out, failed := cmd.CombinedOutput(); failed != nil {
		tb.Fatalf("compile the driver: %v\n%s", failed, out)
	}
	return driver
}

// awaitAddresses waits until IPv6 has confirmed the link-local addresses of the clients' namespace.
// Chromium aborts its requests whenever an address appears.
func awaitAddresses(tb testing.TB, network *nodes.Network) {
	tb.Helper()
	nodes.Wait(tb, func() error {
		out, err := exec.CommandContext(tb.Context(), "ip", "-n", network.Clients, "-6", "-o", "addr", "show", "tentative").CombinedOutput()
		if len(out) > 0 {
			return fmt.Errorf("tentative addresses: %s", out)
		}
		return err
	})
}

// startBrowser runs Chromium in the clients' namespace, from which it can reach only the nodes.
func startBrowser(tb testing.TB, network *nodes.Network, driver, url string) *browser {
	tb.Helper()
	must := func(err error) {
		if tb.Helper(); err != nil {
			tb.Fatal(err)
		}
	}
	chromium, err := exec.LookPath("chromium")
	must(err)
	modulePath, err := filepath.Abs(modules)
	must(err)
	cmd := exec.CommandContext(tb.Context(), "node", "--enable-source-maps", driver, chromium, url)
	cmd.Env = []string{"HOME=" + tb.TempDir(), "NODE_PATH=" + modulePath}
	for _, name := range []string{"PATH", "CONSOLE_SHOTS", "CONSOLE_TIMEOUT_MS"} {
		cmd.Env = append(cmd.Env, name+"="+os.Getenv(name))
	}
	cmd.Stderr = os.Stderr
	// Playwright closes the browser on SIGINT.
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGINT) }
	cmd.WaitDelay = 30 * time.Second
	var in io.Writer
	in, err = cmd.StdinPipe()
	must(err)
	out, err := cmd.StdoutPipe()
	must(err)
	awaitAddresses(tb, network)
	must(network.Do(cmd.Start))
	tb.Cleanup(func() { _ = cmd.Wait() }) // the status is that of the signal
	return &browser{json.NewEncoder(in), json.NewDecoder(out)}
}

// do performs a step, which is an exported function of a file in the directory browser. It returns
// the step's result, or 0 if there is none. The test fails if the step fails, or if the page has
// logged an error or violated its content security policy.
func (b *browser) do(tb testing.TB, step string, args ...string) float64 {
	tb.Helper()
	var answer struct {
		Result float64
		Error  string
	}
	err := b.requests.Encode(append([]string{step}, args...))
	if err == nil {
		err = b.answers.Decode(&answer)
	}
	if err != nil {
		tb.Fatalf("step %s: the driver has ended: %v", step, err)
	}
	if answer.Error != "" {
		tb.Fatalf("step %s%q: %s", step, args, answer.Error)
	}
	return answer.Result
}
