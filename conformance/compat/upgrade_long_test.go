//go:build long

package compat

import "testing"

// A running cluster can also be upgraded from the releases before the latest.
func TestUpgradeFromOlderReleases(t *testing.T) {
	for _, r := range releases() {
		if r != latestRelease() {
			t.Run(string(r)+" by restart", func(t *testing.T) { upgradeByRestart(t, r) })
			t.Run(string(r)+" by reload", func(t *testing.T) { upgradeByReload(t, r) })
		}
	}
}
