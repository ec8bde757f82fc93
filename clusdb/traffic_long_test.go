//go:build long

package clusdb

import "testing"

func TestIdleTrafficOfMany(t *testing.T) {
	for _, nodes := range []int{16, 32, 64} {
		testIdleTraffic(t, nodes)
	}
}
