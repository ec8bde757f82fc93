// Command queue runs the jobs of continuous integration or of the long tier side by side. It runs in
// the root of the source tree, where .ci/jobs.yaml defines the jobs. docs/contributing/testing-queue.md
// describes it, and `.ci/run -help` lists its flags.
//
// It exits with 1 if a job has failed, and with 2 if it could not run the jobs.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"clusd/internal/testkit/queue/sandbox"
)

// usableCores is the part of the machine that tests are admitted for. The rest takes their peaks.
const usableCores = 0.9

func main() {
	if len(os.Args) == 3 && os.Args[1] == sandbox.InitArgument {
		os.Exit(sandbox.Init(os.Args[2]))
	}
	r := request{everything: os.Getenv("CI") == "true", lock: machineLock}
	flag.Usage = func() {
		fmt.Fprintln(flag.CommandLine.Output(), "Usage: .ci/run [FLAG...] [JOB...]\n\nJOB is the name of a job, or a regular expression for names.")
		flag.PrintDefaults()
	}
	flag.StringVar(&r.tier, "tier", tierCI, "the `tier`: ci or long")
	flag.DurationVar(&r.slice, "for", 0, "run a slice of this `duration`, from the jobs whose last pass is oldest")
	flag.IntVar(&r.repeat, "repeat", 0, "run each job this `number` of times, and count its failures")
	flag.Float64Var(&r.cores, "cores", usableCores*float64(runtime.NumCPU()), "admit tests for this `number` of cores")
	flag.BoolVar(&r.list, "list", false, "only list the jobs with their costs")
	flag.BoolVar(&r.pending, "pending", false, "only build, and list the jobs that have not passed on today's inputs")
	flag.BoolVar(&r.costs, "costs", false, "only write "+costsFile+" from the last passes: for jobs without a cost, and for each JOB")
	packages := flag.Int("follow", 0, "only report on the events of go test -json for this `number` of packages")
	flag.Parse()
	r.patterns = flag.Args()

	var ok bool
	var err error
	if *packages > 0 {
		ok, err = follow(os.Stdin, os.Stdout, *packages)
	} else {
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		ok, err = r.do(ctx, os.Stdout)
		stop()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	if !ok {
		os.Exit(1)
	}
}
