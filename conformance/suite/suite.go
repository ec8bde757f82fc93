// Package suite is a conformance suite for clusapi servers ([MS-CMRP]), such as clusd or Windows.
// It relies only on the protocol, not on the server's implementation.
//
// The tables in spec/requirements name the cases that check each requirement, and reports count
// by them.
//
// Run connects to a Target and runs each case in every dialect that
// it applies to: version 3 in NDR and NDR64, and version 2 in NDR over TCP and UDP. It returns
// a Report, which WriteText, WriteJUnit, WriteMarkdown and WriteHTML format. Cases lists all cases.
// They are built in these ways:
//
//   - answer builds a case from a request that must succeed and a check of its response.
//   - refusal builds a case from a request and the status with which it must fail.
//   - methodCases covers what every method must reject: wrong handles, a truncated stub, and
//     handles or accounts with insufficient rights.
//   - Cases for control codes, properties and events are generated from tables (see spec/).
//   - codecCase builds a case that also uses a SecondClient.
//   - The remaining cases are written individually, using the fixtures of T.
//
// The type of a case's request determines its method and its section of the specification. Cases
// run concurrently on separate connections and change only objects that they created, unless they
// are marked Alone. A case that changes other objects needs Target.Disruptive.
//
// Every object that the suite creates has a name that starts with Prefix, and is removed when its
// case ends, whether or not the case passed. A registry key (claimKey) gives one run exclusive use
// of the cluster and records the state to restore. If a run is killed, later runs are refused until
// one sets Options.Force, which cleans up first.
package suite

import (
	"cmp"
	"slices"

	"clusd/opnums/wire"
)

// Prefix starts the name of every object that a run creates.
const Prefix = "clusd-conformance-"

// Kind is the category of a case.
type Kind string

// The kinds of cases.
const (
	Method       Kind = "method"
	Control      Kind = "control code"
	Property     Kind = "property"
	Notification Kind = "notification"
	Sequence     Kind = "sequence"
	Codec        Kind = "codec" // compares the answers through clusd's codec with those through a SecondClient
)

// Case checks one requirement on a server.
type Case struct {
	Name  string // unique among the cases with the same About
	Spec  string // section of [MS-CMRP]
	Kind  Kind
	About string // a method without "Api", a control code, a property with its object, an event

	Only  uint16 // restricts the protocol version; 0 means all that have the subject, or 3 for events and sequences
	Alone bool   // must not run concurrently with other cases

	Run func(t *T) // reports failures through T

	phase   phase
	opnum   int      // of a method
	both    bool     // also runs in NDR64
	tcpOnly bool     // makes too many calls to repeat them over UDP
	codes   []Status // status codes that the case accepts from the method
	erratum erratum  // zero for most cases
}

// ID names a case in reports, and for Options.Match.
func (c *Case) ID() string { return c.About + ": " + c.Name }

// Cases lists all cases, those of methods by opnum.
func Cases() []Case {
	all := slices.Concat(clusterCases(), resourceCases(), dependencyCases(), typeCases(), keyCases(), batchCases(), groupCases(), moveCases(),
		nodeCases(), networkCases(), setCases(), portCases(), orderCases(), refusalCases(), controlMethodCases(), controlCases(), spareCases(), propertyCases(), notifyCases(), sequenceCases(), methodCases(),
		runtimeCases(), outageCases(), restartCases(), witnessCases(), networkFaultCases(), codecCases())
	slices.SortStableFunc(all, func(a, b Case) int { return compareCases(&a, &b) })
	return all
}

func compareCases(a, b *Case) int {
	return cmp.Or(cmp.Compare(order(a.Kind), order(b.Kind)), cmp.Compare(a.opnum, b.opnum), cmp.Compare(a.About, b.About))
}

func order(k Kind) int {
	return slices.Index([]Kind{Method, Control, Property, Notification, Sequence, Codec}, k)
}

// versions returns the protocol versions in which a case runs.
func (c *Case) versions() []uint16 {
	switch {
	case c.Only != 0:
		return []uint16{c.Only}
	case c.Kind == Method:
		return methodOf(uint16(c.opnum)).Versions()
	case c.Kind == Property, c.Kind == Control && codeNamed(c.About).inVersion2:
		return []uint16{2, 3}
	}
	return []uint16{3}
}

func methodOf(opnum uint16) *wire.Method {
	all := wire.Methods()
	i, _ := slices.BinarySearchFunc(all, opnum, func(m wire.Method, n uint16) int { return cmp.Compare(m.Opnum, n) })
	return &all[i]
}
