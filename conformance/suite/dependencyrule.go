package suite

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"clusd/opnums/wire"
)

// resExpression returns the request that sets the dependencies of r. Each %s in form is the ID of a
// provider.
func (t *T) resExpression(r wire.HRes, form string, providers ...wire.HRes) *wire.SetResourceDependencyExpressionIn {
	for _, p := range providers {
		form = strings.Replace(form, "%s", t.idOf(p), 1)
	}
	return &wire.SetResourceDependencyExpressionIn{Resource: r, DependencyExpression: form}
}

var expressionAnd = regexp.MustCompile(`\band\b`)

// providerSets returns the server's expression for r as its sorted sets, such as "01" and "2". Each
// digit is an index of providers. The server may use names or IDs.
func (t *T) providerSets(r wire.HRes, providers ...wire.HRes) (sets []string) {
	out := ask[wire.GetResourceDependencyExpressionOut](t, &wire.GetResourceDependencyExpressionIn{Resource: r})
	for _, part := range expressionAnd.Split(strings.ToLower(out.DependencyExpression), -1) {
		set := ""
		for i, p := range providers {
			if strings.Contains(part, "["+strings.ToLower(t.idOf(p))+"]") || strings.Contains(part, "["+t.known[p].name+"]") {
				set += fmt.Sprint(i)
			}
		}
		sets = append(sets, set)
	}
	slices.Sort(sets)
	return sets
}

func dependencyExpressionCases() []Case {
	set := &wire.SetResourceDependencyExpressionIn{}
	return []Case{
		customCase("each form of the grammar", set, func(t *T) {
			g := t.group()
			r, on := t.resIn(g), []wire.HRes{t.resIn(g), t.resIn(g), t.resIn(g), t.resIn(g)}
			for form, want := range map[string][]string{
				"[%s]":                              {"0"},
				"[" + t.known[on[1]].name + "]":     {"1"},
				"[%s] or [%s] or [%s]":              {"012"},
				"([%s] or [%s])":                    {"01"},
				"([%s]) and [%s] and [%s]":          {"0", "1", "2"},
				"([%s] or [%s]) and ([%s] or [%s])": {"01", "23"},
			} {
				t.do(t.resExpression(r, form, on...))
				t.equal("the sets of "+form, t.providerSets(r, on...), want)
				t.equal("the number of providers of "+form, len(t.related(r, resProviders)), len(strings.Join(want, "")))
				told := ask[wire.GetResourceDependencyExpressionOut](t, &wire.GetResourceDependencyExpressionIn{Resource: r}).DependencyExpression
				t.do(t.resExpression(r, ""))
				t.wantListed("after an empty expression, the list of providers", t.related(r, resProviders))
				t.do(t.resExpression(r, told))
				t.equal("the sets of the server's "+told, t.providerSets(r, on...), want)
				t.do(t.resExpression(r, ""))
			}
		}),
		customCase("outside the grammar: 87", set, func(t *T) {
			g := t.group()
			r, on := t.resIn(g), []wire.HRes{t.resIn(g), t.resIn(g), t.resIn(g)}
			for _, form := range []string{"%s", "[]", "([%s]", "[%s])", "[%s] or", "[%s] [%s]", "[%s] xor [%s]", "([%s] and [%s]) or [%s]"} {
				t.wants(form, t.resExpression(r, form, on...), Status(87))
			}
			t.wantListed("the list of providers", t.related(r, resProviders))
		}),
		customCase("itself, or one of another group: 87", set, func(t *T) {
			r, on := t.pair()
			t.wants("itself", t.resExpression(r, "[%s] or [%s]", on, r), Status(87))
			t.wants("of another group", t.resExpression(r, "[%s] or [%s]", on, t.res()), Status(87))
		}),
		overTCP(in2(customCase("a chain of a hundred", &wire.AddResourceDependencyIn{}, func(t *T) { t.deepestChain() }))),
		withErratum(presentProviderErratum, customCase("one that is a provider already: 5003", set, extendsExpression)),
		customCase("through a chain with alternatives", &wire.GetResourceNetworkNameIn{}, func(t *T) {
			g := t.group()
			r, between, either, or := t.resIn(g), t.resIn(g), t.resOf(g, "Network Name"), t.resOf(g, "Network Name")
			labels := []string{t.hostLabel() + "A", t.hostLabel() + "B"}
			t.assign(either, setPrivate, text("Name", labels[0]))
			t.assign(or, setPrivate, text("Name", labels[1]))
			t.do(&wire.AddResourceDependencyIn{Resource: r, DependsOn: between})
			t.wants("names that are only in its group", &wire.GetResourceNetworkNameIn{Resource: r}, Status(5002))
			t.do(t.resExpression(between, "[%s] or [%s]", either, or))
			if got := ask[wire.GetResourceNetworkNameOut](t, &wire.GetResourceNetworkNameIn{Resource: r}).Name; !slices.Contains(labels, got) {
				t.Errorf("the name is %q, want one of %q", got, labels)
			}
		}),
	}
}

// extendsExpression adds an alternative to a present provider. All or nothing must change.
func extendsExpression(t *T) {
	r, present, added := t.onTwoProviders()
	t.do(&wire.RemoveResourceDependencyIn{Resource: r, DependsOn: added})
	switch _, err := t.call(t.resExpression(r, "[%s] or [%s]", present, added)); {
	case same(err, Status(5003)):
		t.equal("after status 5003, the list of sets", t.providerSets(r, present, added), []string{"0"})
	case err == nil:
		t.equal("the list of sets", t.providerSets(r, present, added), []string{"01"})
	default:
		t.Errorf("ApiSetResourceDependencyExpression: %v, want success or status 5003", err)
	}
}

// chainOfThree creates three resources, of which each depends on the next.
func (t *T) chainOfThree() (top, middle, bottom wire.HRes) {
	g := t.group()
	top, middle, bottom = t.resIn(g), t.resIn(g), t.resIn(g)
	t.do(&wire.AddResourceDependencyIn{Resource: top, DependsOn: middle})
	t.do(&wire.AddResourceDependencyIn{Resource: middle, DependsOn: bottom})
	return top, middle, bottom
}

// onTwoProviders creates a resource with two simple dependencies.
func (t *T) onTwoProviders() (r, one, other wire.HRes) {
	g := t.group()
	r, one, other = t.resIn(g), t.resIn(g), t.resIn(g)
	t.do(&wire.AddResourceDependencyIn{Resource: r, DependsOn: one})
	t.do(&wire.AddResourceDependencyIn{Resource: r, DependsOn: other})
	return r, one, other
}

// deepestChain builds the longest chain of dependencies, and checks that it grows at neither end.
// free is another resource of its group.
func (t *T) deepestChain() (top, free wire.HRes) {
	const limit = 100 // [MS-CMRP] 3.1.1.1.2 does not say whether it counts resources or dependencies
	g := t.group()
	bottom := t.resIn(g)
	top, free = bottom, t.resIn(g)
	for depth := 1; depth <= limit; depth++ {
		_, err := t.call(&wire.AddResourceDependencyIn{Resource: free, DependsOn: top})
		if err == nil {
			top, free = free, t.resIn(g)
		} else if depth < limit {
			t.Fatalf("dependency %d: %v", depth, err)
		}
	}
	t.turnsDown("above the chain", &wire.AddResourceDependencyIn{Resource: free, DependsOn: top})
	t.turnsDown("below the chain", &wire.AddResourceDependencyIn{Resource: bottom, DependsOn: free})
	return top, free
}

func dependencyRuleCases() []Case {
	impossible := func(invalid, circle Status) Case {
		c := customCase("itself, another group, or a circle", &wire.CanResourceBeDependentIn{}, func(t *T) {
			top, middle, bottom := t.chainOfThree()
			t.wants("itself", &wire.CanResourceBeDependentIn{Resource: top, Dependent: top}, invalid)
			t.wants("of another group", &wire.CanResourceBeDependentIn{Resource: top, Dependent: t.res()}, invalid)
			t.wants("a circle of two", &wire.CanResourceBeDependentIn{Resource: middle, Dependent: top}, circle)
			t.wants("a circle of three", &wire.CanResourceBeDependentIn{Resource: bottom, Dependent: top}, circle)
		})
		c.codes = []Status{invalid, circle}
		return c
	}
	bothOnline := func(t *T) *wire.AddResourceDependencyIn {
		g := t.group()
		return &wire.AddResourceDependencyIn{Resource: t.online(t.runnable(g)), DependsOn: t.online(t.runnable(g))}
	}
	return append(dependencyExpressionCases(),
		in3(impossible(87, 1059)), in2(impossible(5003, 5003)),
		refusal(87, "itself", func(t *T) *wire.AddResourceDependencyIn {
			r := t.res()
			return &wire.AddResourceDependencyIn{Resource: r, DependsOn: r}
		}),
		refusal(1059, "a circle of three", func(t *T) *wire.AddResourceDependencyIn {
			top, _, bottom := t.chainOfThree()
			return &wire.AddResourceDependencyIn{Resource: bottom, DependsOn: top}
		}),
		in3(customCase("an alternative counts as a provider", &wire.RemoveResourceDependencyIn{}, func(t *T) {
			g := t.group()
			r, either, or := t.resIn(g), t.resIn(g), t.resIn(g)
			t.do(t.resExpression(r, "[%s] or [%s]", either, or))
			t.wantListed("the list of providers", t.related(r, resProviders), t.known[either].name, t.known[or].name)
			t.wantListed("the list of dependents", t.related(or, resDependents), t.known[r].name)
			t.wants("again", &wire.AddResourceDependencyIn{Resource: r, DependsOn: or}, Status(5003))
			t.wants("again", &wire.CanResourceBeDependentIn{Resource: r, Dependent: or}, Status(5003))
			t.wants("a circle", &wire.AddResourceDependencyIn{Resource: or, DependsOn: r}, Status(1059))
			t.wants("", &wire.DeleteResourceIn{Resource: or}, Status(5001))
			t.do(&wire.RemoveResourceDependencyIn{Resource: r, DependsOn: or})
			t.wantListed("the list of remaining providers", t.related(r, resProviders), t.known[either].name)
		})),
		in2(refusal(5019, "both online", bothOnline)),
		in2(refusal(5023, "only the provider is online", func(t *T) *wire.RemoveResourceDependencyIn {
			r, provider := t.runnableChain()
			return &wire.RemoveResourceDependencyIn{Resource: r, DependsOn: t.online(provider)}
		})),
		customCase("only direct relations, each with its type", &wire.CreateResEnumIn{}, func(t *T) {
			top, middle, bottom := t.chainOfThree()
			t.wantListed("the list of the first one's providers", t.related(top, resProviders), t.known[middle].name)
			t.wantListed("the list of the last one's dependents", t.related(bottom, resDependents), t.known[middle].name)
			all := ask[wire.CreateResEnumOut](t, &wire.CreateResEnumIn{Resource: middle, Type: resProviders | resDependents | resOwners}).Enum
			t.wantListed("the list of providers", entriesOfType(all, resProviders), t.known[bottom].name)
			t.wantListed("the list of dependents", entriesOfType(all, resDependents), t.known[top].name)
			t.wantListed("the list of nodes", entriesOfType(all, resOwners), t.configuredNodeNames()...)
		}),
	)
}
