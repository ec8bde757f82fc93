package types

// OutputFD is the additional descriptor of a program's output; see Command.ExtraOutput. Shell
// scripts use only 0 to 9 themselves.
const OutputFD = 19

// SkippedOutput starts the line that Command.Output receives in place of dropped output.
const SkippedOutput = "clusd skipped "

// OutputKeeper is an Env that keeps the output of a resource's programs for administrators, and
// quotes its last lines in the reason for a failure.
type OutputKeeper interface {
	// KeepOutput returns the function that takes the lines of one run of a program. It never
	// blocks. source names the program, verb or action in one word. A failure quotes only the
	// latest run of each source.
	KeepOutput(source string) func(line string)
}

// KeepOutput calls env.KeepOutput. If env is not an OutputKeeper, the result discards the lines.
func KeepOutput(env Env, source string) func(line string) {
	if keeper, ok := env.(OutputKeeper); ok {
		return keeper.KeepOutput(source)
	}
	return func(string) {}
}
