package opnums

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"clusd/clusdb"
	"clusd/clusdb/sd"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/opnums/proplist"
)

// className is what the table of properties calls a class.
func className(class clusdb.Class) string {
	switch class {
	case clusdb.ClassNode:
		return "node"
	case clusdb.ClassResourceType:
		return "resourcetype"
	case clusdb.ClassResource:
		return "resource"
	case clusdb.ClassGroup:
		return "group"
	case clusdb.ClassNetwork:
		return "network"
	case clusdb.ClassNetInterface:
		return "netinterface"
	case clusdb.ClassGroupSet:
		return "groupset"
	case clusdb.ClassAffinityRule:
		return "affinityrule"
	}
	return "cluster"
}

// properties is the object of a code for the property engine.
func (x *controlled) properties() (*properties, error) {
	if x.entry == nil {
		p := &properties{tx: x.tx, key: clusdb.Root, common: x.schemas.common(className(0))}
		p.computed = p.clusterValue
		return p, nil
	}
	return x.propertiesOf(x.tx, x.class, x.entry)
}

// groupGuards checks the private properties of a group that clusd reads. They are listed only when
// they are set, because a group of Windows has no private properties by default.
var groupGuards = &schema{
	rows: []property{{
		name: failover.ValueCleanStopTime, folded: clusdb.FoldName(failover.ValueCleanStopTime), value: failover.ValueCleanStopTime,
		syntax: proplist.SyntaxDWord, max: failover.MaxStopTime,
	}},
	byName: map[string]int{clusdb.FoldName(failover.ValueCleanStopTime): 0},
}

// propertiesOf is an object of a class for the property engine.
func (c *call) propertiesOf(tx *clusdb.Tx, class clusdb.Class, e *entry) (*properties, error) {
	name := className(class)
	p := &properties{tx: tx, class: class, key: e.key, common: c.schemas.common(name), computed: c.computedOf(tx, class, e)}
	switch class { //nolint:exhaustive // the others have no private properties
	case clusdb.ClassResource:
		p.private = c.privateOf(e.kind)
		p.foreign = p.private == nil && c.types.of(e.kind).Name == ""
		types, err := c.catalog(tx, clusdb.ClassResourceType)
		if err != nil {
			return nil, err
		}
		if t, ok := types.id(e.kind); ok {
			above := properties{tx: tx, key: t.key}
			if p.beneath, err = above.parameters(); err != nil {
				return nil, err
			}
		}
	case clusdb.ClassGroup:
		p.guards = groupGuards
	case clusdb.ClassResourceType: // its own private properties are values for those of its resources
		p.guards = c.privateOf(e.id)
		p.foreign = p.guards == nil && c.types.of(e.id).Name == ""
	}
	return p, nil
}

// interfaceValue gives the properties of an interface that name other objects: stored are their ids.
func (c *call) interfaceValue(tx *clusdb.Tx, e *entry, name string) ([]byte, bool, error) {
	class := clusdb.ClassNode
	switch name {
	case clusdb.ValNode:
	case clusdb.ValNetwork:
		class = clusdb.ClassNetwork
	default:
		return nil, false, nil
	}
	s, err := c.nameBehind(tx, e, name, class)
	return clusdb.EncodeSZ(s), true, err
}

// nameBehind gives the name of the object whose id is a value of e; "" when there is none.
func (c *call) nameBehind(tx *clusdb.Tx, e *entry, value string, class clusdb.Class) (string, error) {
	id, err := tx.String(e.key, value)
	if err != nil {
		return "", err
	}
	cat, err := c.catalog(tx, class)
	if err != nil {
		return "", err
	}
	if o, ok := cat.id(id); ok {
		return o.name, nil
	}
	return "", nil
}

// clusterValue gives the descriptor that holds while none is stored.
func (p *properties) clusterValue(name string) ([]byte, bool, error) {
	if name != clusdb.ValSecurity {
		return nil, false, nil
	}
	if raw, err := clusdb.ClusterSecurity(p.tx); err == nil && len(raw) > 0 {
		return raw, true, nil
	}
	raw, err := sd.DefaultCluster().Marshal()
	return raw, true, err
}

// commonControls are the codes that are alike for all classes.
func commonControls(class clusdb.Class) []controlRow {
	object := uint32(objectOf(class)) << 24
	rows := []controlRow{
		{code: 0x00000055, name: "GET_RO_COMMON_PROPERTIES", run: getProperties(scopeCommon, true)},
		{code: 0x00000059, name: "GET_COMMON_PROPERTIES", run: getProperties(scopeCommon, false)},
		{code: 0x0040005e, name: "SET_COMMON_PROPERTIES", run: setProperties(scopeCommon)},
		{code: 0x00000039, name: "GET_ID", run: said(func(x *controlled) (string, error) { return x.id, nil })},
	}
	if class != clusdb.ClassGroupSet { // which has no more
		rows = append(rows, []controlRow{
			{code: 0x00000000, name: "UNKNOWN", run: none},
			{code: 0x00000051, name: "ENUM_COMMON_PROPERTIES", run: propertyLists(scopeCommon, propertyNames)},
			{code: 0x00000061, name: "VALIDATE_COMMON_PROPERTIES", run: validateProperties(scopeCommon)},
			{code: 0x00000065, name: "GET_COMMON_PROPERTY_FMTS", run: propertyLists(scopeCommon, propertyFormats)},
			{code: 0x00000079, name: "ENUM_PRIVATE_PROPERTIES", run: propertyLists(scopePrivate, propertyNames)},
			{code: 0x0000007d, name: "GET_RO_PRIVATE_PROPERTIES", run: getProperties(scopePrivate, true)},
			{code: 0x00000081, name: "GET_PRIVATE_PROPERTIES", run: getProperties(scopePrivate, false)},
			{code: 0x00400086, name: "SET_PRIVATE_PROPERTIES", run: setProperties(scopePrivate)},
			{code: 0x00000089, name: "VALIDATE_PRIVATE_PROPERTIES", run: validateProperties(scopePrivate)},
			{code: 0x0000008d, name: "GET_PRIVATE_PROPERTY_FMTS", run: propertyLists(scopePrivate, propertyFormats)},
			{code: controlExplainCommon, run: explain(scopeCommon)},
			{code: controlExplainPrivate, run: explain(scopePrivate)},
		}...)
	}
	var kept []controlRow
	for _, r := range rows {
		if r.code == 0x39 && (class == 0 || class == clusdb.ClassResourceType) || r.code == 0x65 && class == clusdb.ClassResourceType {
			continue // the cluster and types have no ids; no server tells the formats of a type's properties
		}
		r.code |= object
		kept = append(kept, r)
	}
	return kept
}

// objectOf is the octet of a code that tells what it is for (CLUSTER_CONTROL_OBJECT).
func objectOf(class clusdb.Class) byte {
	switch class {
	case clusdb.ClassResource:
		return 1
	case clusdb.ClassResourceType:
		return 2
	case clusdb.ClassGroup:
		return 3
	case clusdb.ClassNode:
		return 4
	case clusdb.ClassNetwork:
		return 5
	case clusdb.ClassNetInterface:
		return 6
	case clusdb.ClassGroupSet:
		return 8
	case clusdb.ClassAffinityRule:
		return 9
	}
	return 7 // the cluster
}

// getProperties is GET_[RO_]{COMMON,PRIVATE}_PROPERTIES.
func getProperties(s scope, readOnly bool) func(*controlled) ([]byte, error) {
	return func(x *controlled) ([]byte, error) {
		p, err := x.properties()
		if err != nil {
			return nil, err
		}
		list, err := p.read(s, readOnly)
		return proplist.Append(nil, list), err
	}
}

// propertyLists is ENUM_{COMMON,PRIVATE}_PROPERTIES and GET_{COMMON,PRIVATE}_PROPERTY_FMTS.
func propertyLists(s scope, write func([]proplist.Property) []byte) func(*controlled) ([]byte, error) {
	return func(x *controlled) ([]byte, error) {
		p, err := x.properties()
		if err != nil {
			return nil, err
		}
		list, err := p.writable(s)
		return write(list), err
	}
}

// validateProperties is VALIDATE_{COMMON,PRIVATE}_PROPERTIES.
func validateProperties(s scope) func(*controlled) ([]byte, error) {
	return func(x *controlled) ([]byte, error) {
		_, _, err := x.checked(s)
		return nil, err
	}
}

// setProperties is SET_{COMMON,PRIVATE}_PROPERTIES: all or nothing.
func setProperties(s scope) func(*controlled) ([]byte, error) {
	return func(x *controlled) ([]byte, error) {
		p, list, err := x.checked(s)
		if err != nil {
			return nil, err
		}
		if x.late, err = x.storedOnly(p, s, list); err != nil {
			return nil, err
		}
		if err = p.write(s, list); err != nil || s == scopeCommon {
			return nil, err
		}
		if err = x.renamed(list); err == nil && x.runsWith != "" {
			err = x.tx.SetString(x.key, valueRunsWith, x.runsWith)
		}
		return nil, err
	}
}

// storedOnly tells the client that an online resource shows some of its new properties from its next start on: the private ones, and those
// common ones of which the table says so, if they are to change: clients send whole lists back.
func (x *controlled) storedOnly(p *properties, s scope, list []assignment) (late, err error) {
	if x.class != clusdb.ClassResource {
		return nil, nil
	}
	changes, err := p.changesLate(s, list)
	if !changes || err != nil {
		return nil, err
	}
	state, err := x.resourceState(x.tx, x.entry)
	if err == nil && (state == resourceOnline || state == resourceOnlinePending) {
		late = errResourcePropertiesStored
	}
	return late, err
}

// changesLate says whether a property gets another value, which what is online takes at its next start.
func (p *properties) changesLate(s scope, list []assignment) (bool, error) {
	from, stored := p.common, []values{p.valuesOf(p.key)}
	if s == scopePrivate {
		params, err := p.parameters()
		if err != nil {
			return false, err
		}
		from, stored = p.private, []values{p.valuesOf(params), p.valuesOf(p.beneath)}
	}
	for _, a := range list {
		row, ok := from.find(a.name)
		switch {
		case !ok:
			syntax, _ := syntaxOf(clusdb.Value{Type: a.kind})
			row = &property{name: a.name, folded: clusdb.FoldName(a.name), syntax: syntax}
		case row.same || s == scopeCommon && !row.late:
			continue
		}
		now, err := p.value(row, stored...)
		if err == nil && a.data == nil {
			a.data, err = p.value(row, stored[1:]...)
		}
		if err != nil || !bytes.Equal(now, a.data) {
			return true, err
		}
	}
	return false, nil
}

// checked reads and checks the properties in the input.
func (x *controlled) checked(s scope) (*properties, []assignment, error) {
	wanted, err := proplist.Parse(x.in)
	if err != nil {
		return nil, nil, err
	}
	p, err := x.properties()
	if err != nil {
		return nil, nil, err
	}
	list, err := p.check(s, wanted)
	if err == nil && s == scopePrivate && x.class == clusdb.ClassResource {
		if err = x.suits(p, list); err == nil {
			err = x.claim(list)
		}
	}
	if err != nil || s == scopePrivate {
		return p, list, err
	}
	if x.class == 0 {
		if err = x.heartbeat(list); err != nil {
			return nil, nil, err
		}
	}
	for i, a := range list {
		switch {
		case x.class == 0 && a.name == clusdb.ValSecurity:
			err = x.mayProtect(a.data)
		case x.class == clusdb.ClassResource && a.name == clusdb.ValPersistentState && a.data == nil: // without one it would go with its group
			list[i].data = clusdb.EncodeDWord(clusdb.PersistentOffline)
		case x.class == clusdb.ClassResource && a.name == "ResourceSpecificStatus": // it is its handler's: who sends a list back has it in there
			list[i].data = nil
		case x.class == clusdb.ClassGroupSet && a.name == clusdb.ValIsGlobal:
			err = x.mayBeGlobal(x.tx, x.entry, numberOf(a.data) != 0)
		case x.class == clusdb.ClassNetwork && a.name == clusdb.ValRole && a.data != nil:
			err = x.mayLackClients(uint32(numberOf(a.data)))
		case x.class == clusdb.ClassNetwork && a.name == "Metric" && a.data != nil: // so it shall not be automatic
			list = append([]assignment{{"AutoMetric", clusdb.TypeDWord, clusdb.EncodeDWord(0)}}, list...)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	return p, list, nil
}

// renamed makes new private properties of the resource that has the cluster's name the name of the cluster: DnsName is that, and where only
// Name is new, it is both. Clients send whole lists back, so what is as it was counts for nothing.
func (x *controlled) renamed(list []assignment) error {
	if x.class != clusdb.ClassResource {
		return nil
	}
	old, err := clusdb.ClusterName(x.tx)
	if err != nil {
		return err
	}
	var short, full string
	for _, a := range list {
		switch given := clusdb.DecodeSZ(a.data); {
		case a.name == clusdb.ValName && given != engine.NetBIOSName(old):
			short = given
		case a.name == clusdb.ValDNSName && given != old:
			full = given
		}
	}
	name := cmp.Or(full, short)
	if name == "" {
		return nil
	}
	r, err := x.coreName(x.tx)
	if errors.Is(err, errResourceNotFound) || err == nil && r.key != x.key {
		return nil
	}
	if err != nil {
		return err
	}
	if err := x.mayNameCluster(x.tx, name); err != nil {
		return err
	}
	return nameCluster(x.tx, r, name)
}

// heartbeat refuses properties of the cluster that would break an inequality of the leases. No values within the ranges do; one that a
// client wrote to the registry may.
func (x *controlled) heartbeat(list []assignment) error {
	h, err := clusdb.ReadHeartbeat(x.tx)
	if err != nil {
		return err
	}
	def := clusdb.DefaultHeartbeat()
	changed := false
	for _, p := range []struct {
		name   string
		to     *uint32
		absent uint32
	}{
		{clusdb.ValSameSubnetDelay, &h.SameSubnetDelay, def.SameSubnetDelay},
		{clusdb.ValSameSubnetThreshold, &h.SameSubnetThreshold, def.SameSubnetThreshold},
		{clusdb.ValCrossSubnetDelay, &h.CrossSubnetDelay, def.CrossSubnetDelay},
		{clusdb.ValCrossSubnetThreshold, &h.CrossSubnetThreshold, def.CrossSubnetThreshold},
	} {
		for _, a := range list {
			if a.name != p.name {
				continue
			}
			changed, *p.to = true, p.absent
			if len(a.data) == 4 {
				*p.to = binary.LittleEndian.Uint32(a.data)
			}
		}
	}
	if !changed || h.Check() == nil {
		return nil
	}
	return errors.Join(errInvalidParameter, h.Check()) // the status is the client's, the inequality the log's
}

// suits asks the type of a resource whether it can work with the private properties that there would be. What it says is for people:
// the client gets ERROR_INVALID_PARAMETER, the log the words, and who asks by a code of explain the words, too.
func (x *controlled) suits(p *properties, list []assignment) error {
	key, err := p.parameters()
	if err != nil {
		return err
	}
	merged := map[string]clusdb.Value{}
	for _, from := range []clusdb.KeyID{p.beneath, key} {
		if from == 0 {
			continue
		}
		for v, err := range x.tx.Values(from) {
			if err != nil {
				return err
			}
			merged[clusdb.FoldName(v.Name)] = v
		}
	}
	for _, a := range list {
		delete(merged, clusdb.FoldName(a.name))
		if a.data != nil {
			merged[clusdb.FoldName(a.name)] = clusdb.Value{Name: a.name, Type: a.kind, Data: a.data}
		}
	}
	if err := x.engine.Validate(x.kind, slices.Collect(maps.Values(merged))); err != nil {
		return fmt.Errorf("%w: %w", err, errInvalidParameter)
	}
	return nil
}

// explain answers with the reason in words for which SET_{COMMON,PRIVATE}_PROPERTIES would refuse the same input; "": it would not.
func explain(s scope) func(*controlled) ([]byte, error) {
	return said(func(x *controlled) (string, error) {
		_, _, err := x.checked(s)
		var refused status
		switch {
		case err == nil:
			return "", nil
		case errors.As(err, &refused), errors.Is(err, proplist.ErrInvalid):
			return err.Error(), nil
		}
		return "", err
	})
}

// mayProtect refuses a descriptor for the cluster which is none, or which would leave its author without All: the last administrator
// cannot lock everybody out. No descriptor stands for the default.
func (c *call) mayProtect(raw []byte) error {
	d := sd.DefaultCluster()
	if len(raw) > 0 {
		var err error
		if d, err = sd.Parse(raw); err != nil {
			return errInvalidSecurityDescr
		}
	}
	token, err := c.token()
	if err != nil {
		return err
	}
	if levelOf(d, token) < levelAll {
		return errInvalidParameter
	}
	return nil
}
