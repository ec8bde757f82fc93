//go:build long

package faults

import "testing"

func TestMinorityOfNineDies(t *testing.T) { minorityDies(t, 9) }
