// Package console tests the web console in headless Chromium, against real nodes.
//
// The Go tests run the cluster and check its state by ClusAPI. The directory browser holds the
// steps that Playwright performs in the page. The tests need Node.js, and the npm packages that
// `make console-deps` installs.
//
// CONSOLE_SHOTS names a directory for screenshots of the views that axe-core checks.
// CONSOLE_TIMEOUT_MS replaces the time for which a step waits, which is a minute.
package console
