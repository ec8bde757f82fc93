package main

// pace compares the CPU time of a run's jobs with their recorded costs. Machines differ in speed by a
// factor of three, and a slow one has room for fewer jobs.
type pace struct {
	used, recorded float64 // CPU seconds
}

// assumedCPU is the CPU time that counts as used at the recorded speed. It keeps a short first job
// from setting the pace.
const assumedCPU = 10 // seconds

// observe counts a job that has passed, unless its cost is only a guess.
func (p *pace) observe(o *outcome) {
	if o.lane == byCost && o.cost != unknownCost {
		p.used += o.CPU.Seconds()
		p.recorded += o.cost.cpu
	}
}

// slowness returns how many times their recorded CPU time the jobs need. It is at least 1, so no
// machine runs more jobs at once than the recorded costs allow.
func (p *pace) slowness() float64 {
	return max(1, (assumedCPU+p.used)/(assumedCPU+p.recorded))
}
