package main

import (
	"testing"

	"clusd/internal/testkit/advice"
)

// Every command of clusd that a message or an emergency page names exists, with its flags.
func TestAdviceParses(t *testing.T) { advice.CheckAll(t, "../..", rootCommand()) }
