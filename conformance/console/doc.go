// Package console tests the web console in headless Chromium, against real nodes.
//
// The Go tests run the cluster and check its state by ClusAPI. The directory browser holds the
// steps that Playwright performs in the page. The tests need Node.js, and the npm packages that
// `make console-deps` installs.
package console
