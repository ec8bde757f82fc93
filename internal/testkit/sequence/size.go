package sequence

// MassFaults returns the sequences for a large cluster. It loses a third of its nodes, is split in
// halves, and loses all power.
func MassFaults(shape Shape) []Sequence {
	first := func(count int) (targets []Target) {
		for number := 1; number <= count; number++ {
			targets = append(targets, Node(number))
		}
		return targets
	}
	third, all := first(shape.Nodes/3), []Target{All}
	return []Sequence{
		{shape, []Step{{Verb: PowerOff, Targets: third}, {Verb: Start, Targets: third}}},
		{shape, []Step{{Verb: Split, Targets: first(shape.Nodes / 2)}, {Verb: Heal}}},
		{shape, []Step{{Verb: PowerOff, Targets: all}, {Verb: Start, Targets: all}}},
	}
}
