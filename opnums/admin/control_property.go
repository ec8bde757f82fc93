package admin

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/control"
	"clusd/internal/api/names"
	"clusd/internal/api/reason"
	"clusd/internal/api/restypes"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/resmon/types/stonith"
)

// Properties returns the writable or the read-only properties of an object in one scope. The zero
// Object is the cluster.
func (s *Session) Properties(o Object, scope property.Scope, readOnly bool) ([]proplist.Property, error) {
	code := controlGetCommon
	switch {
	case scope == property.Common && readOnly:
		code = controlGetReadOnlyCommon
	case readOnly:
		code = controlGetReadOnlyPrivate
	case scope == property.Private:
		code = controlGetPrivate
	}
	out, err := s.Control(ControlRequest{Target: o, Code: uint32(ControlObject(o.Class))<<24 | code})
	if err != nil {
		return nil, err
	}
	return proplist.Parse(out)
}

// SetProperties validates and stores properties of an object, all of them or none. It returns
// ERROR_RESOURCE_PROPERTIES_STORED if they were stored but take effect only when the resource next
// comes online.
func (s *Session) SetProperties(o Object, scope property.Scope, list []proplist.Property) error {
	code := controlSetCommon
	if scope == property.Private {
		code = controlSetPrivate
	}
	_, err := s.Control(ControlRequest{Target: o, Code: uint32(ControlObject(o.Class))<<24 | code, Input: proplist.Append(nil, list)})
	return err
}

// Control codes for properties, without the byte that names the class.
const (
	controlGetReadOnlyCommon  uint32 = 0x00000055
	controlGetCommon          uint32 = 0x00000059
	controlSetCommon          uint32 = 0x0040005e
	controlGetReadOnlyPrivate uint32 = 0x0000007d
	controlGetPrivate         uint32 = 0x00000081
	controlSetPrivate         uint32 = 0x00400086
)

// properties returns the properties of the control code's target.
func (x *controlOp) properties() (*property.Object, error) {
	if x.entry == nil {
		p := &property.Object{Tx: x.tx, Key: registry.Root, Common: x.schemas.Common(property.ClassName(0))}
		x.compute(p, nil)
		return p, nil
	}
	return x.propertiesOf(x.tx, x.class, x.entry)
}

// propertiesOf returns the properties of an object.
func (s *Session) propertiesOf(tx *registry.Tx, class schema.Class, e *entry) (*property.Object, error) {
	name := property.ClassName(class)
	p := &property.Object{Tx: tx, Class: class, Key: e.key, Common: s.schemas.Common(name)}
	s.compute(p, e)
	showName(p, e)
	if e.key == 0 { // a planned object has only its type
		p.Computed = func(name string) ([]byte, bool, error) { return registry.EncodeSZ(e.kind), name == schema.ValType, nil }
	}
	switch class { //nolint:exhaustive // other classes have no private schema
	case schema.ClassResource:
		p.Private = s.privateOf(e.kind)
		p.Foreign = p.Private == nil && s.types.of(e.kind).Name == ""
		types, err := s.catalog(tx, schema.ClassResourceType)
		if err != nil {
			return nil, err
		}
		if t, ok := types.id(e.kind); ok {
			above := property.Object{Tx: tx, Key: t.key}
			if p.TypeParameters, err = above.Parameters(); err != nil {
				return nil, err
			}
		}
	case schema.ClassGroup:
		p.Guards = property.GroupGuards
	case schema.ClassResourceType: // a type's private properties are defaults for its resources
		if stonith.IsType(e.id) { // it has none, and listing the types must not run every agent
			break
		}
		p.Guards = s.privateOf(e.id)
		p.Foreign = p.Guards == nil && s.types.of(e.id).Name == ""
	}
	return p, nil
}

// referencedName returns the name of the object whose ID is stored in a value of e, or "" if there
// is no such object.
func (s *Session) referencedName(tx *registry.Tx, e *entry, value string, class schema.Class) (string, error) {
	id, err := tx.String(e.key, value)
	if err != nil {
		return "", err
	}
	return s.nameByID(tx, class, id)
}

// nameByID returns the name of an object, or "" if there is no such object.
func (s *Session) nameByID(tx *registry.Tx, class schema.Class, id string) (string, error) {
	cat, err := s.catalog(tx, class)
	if err != nil {
		return "", err
	}
	if o, ok := cat.id(id); ok {
		return o.name, nil
	}
	return "", nil
}

// commonControls returns the codes that all classes share.
func commonControls(class schema.Class) []controlRow {
	object := uint32(ControlObject(class)) << 24
	rows := []controlRow{
		{code: controlGetReadOnlyCommon, name: "GET_RO_COMMON_PROPERTIES", run: getProperties(property.Common, true)},
		{code: controlGetCommon, name: "GET_COMMON_PROPERTIES", run: getProperties(property.Common, false)},
		{code: controlSetCommon, name: "SET_COMMON_PROPERTIES", run: setProperties(property.Common)},
		{code: 0x00000039, name: "GET_ID", run: stringOutput(func(x *controlOp) (string, error) { return x.id, nil })},
	}
	if class != schema.ClassGroupSet { // group sets have only the codes above
		rows = append(rows, []controlRow{
			{code: 0x00000000, name: "UNKNOWN", run: none},
			{code: 0x00000051, name: "ENUM_COMMON_PROPERTIES", run: propertyLists(property.Common, property.Names)},
			{code: 0x00000061, name: "VALIDATE_COMMON_PROPERTIES", run: validateProperties(property.Common)},
			{code: 0x00000065, name: "GET_COMMON_PROPERTY_FMTS", run: propertyLists(property.Common, property.Formats)},
			{code: 0x00000079, name: "ENUM_PRIVATE_PROPERTIES", run: propertyLists(property.Private, property.Names)},
			{code: controlGetReadOnlyPrivate, name: "GET_RO_PRIVATE_PROPERTIES", run: getProperties(property.Private, true)},
			{code: controlGetPrivate, name: "GET_PRIVATE_PROPERTIES", run: getProperties(property.Private, false)},
			{code: controlSetPrivate, name: "SET_PRIVATE_PROPERTIES", run: setProperties(property.Private)},
			{code: 0x00000089, name: "VALIDATE_PRIVATE_PROPERTIES", run: validateProperties(property.Private)},
			{code: 0x0000008d, name: "GET_PRIVATE_PROPERTY_FMTS", run: propertyLists(property.Private, property.Formats)},
			{code: control.ExplainCommon, run: explain(property.Common)},
			{code: control.ExplainPrivate, run: explain(property.Private)},
		}...)
	}
	var kept []controlRow
	for _, r := range rows {
		if r.code == 0x39 && (class == 0 || class == schema.ClassResourceType) || r.code == 0x65 && class == schema.ClassResourceType {
			continue // the cluster and types have no IDs, and no server reports a type's formats
		}
		r.code |= object
		kept = append(kept, r)
	}
	if class == 0 {
		kept = append(kept, serve(control.ListUnstored, listUnstored, nil))
	}
	return kept
}

// ControlObject returns the top byte of the control codes for a class (CLUSTER_CONTROL_OBJECT).
func ControlObject(class schema.Class) byte {
	switch class {
	case schema.ClassResource:
		return 1
	case schema.ClassResourceType:
		return 2
	case schema.ClassGroup:
		return 3
	case schema.ClassNode:
		return 4
	case schema.ClassNetwork:
		return 5
	case schema.ClassNetInterface:
		return 6
	case schema.ClassGroupSet:
		return 8
	case schema.ClassAffinityRule:
		return 9
	}
	return 7 // the cluster
}

// getProperties is GET_[RO_]{COMMON,PRIVATE}_PROPERTIES.
func getProperties(s property.Scope, readOnly bool) func(*controlOp) ([]byte, error) {
	return func(x *controlOp) ([]byte, error) {
		p, err := x.visible(x.properties())
		if err != nil {
			return nil, err
		}
		list, err := p.Read(s, readOnly)
		if err == nil && !readOnly {
			list, err = x.withDerived(p, x.entry, s, list)
		}
		if err == nil {
			list, _, err = x.conceal(p, x.entry, s, list, readOnly)
		}
		if err == nil {
			list, err = x.shown(s, list)
		}
		return proplist.Append(nil, list), err
	}
}

// propertyLists is ENUM_{COMMON,PRIVATE}_PROPERTIES and GET_{COMMON,PRIVATE}_PROPERTY_FMTS.
func propertyLists(s property.Scope, write func([]proplist.Property) []byte) func(*controlOp) ([]byte, error) {
	return func(x *controlOp) ([]byte, error) {
		p, err := x.properties()
		if err != nil {
			return nil, err
		}
		list, err := p.Writable(s)
		if err == nil {
			list, _, err = x.conceal(p, x.entry, s, list, false)
		}
		if err == nil {
			list, err = x.shown(s, list)
		}
		return write(list), err
	}
}

// validateProperties implements VALIDATE_{COMMON,PRIVATE}_PROPERTIES.
func validateProperties(s property.Scope) func(*controlOp) ([]byte, error) {
	return func(x *controlOp) ([]byte, error) {
		_, _, err := x.checked(s)
		return nil, err
	}
}

// setProperties implements SET_{COMMON,PRIVATE}_PROPERTIES. It sets all properties or none.
func setProperties(s property.Scope) func(*controlOp) ([]byte, error) {
	return func(x *controlOp) ([]byte, error) {
		p, list, err := x.checked(s)
		if err != nil {
			return nil, err
		}
		if x.warning, err = x.storedWarning(p, s, list); err != nil {
			return nil, err
		}
		if s == property.Private && x.class == schema.ClassResource {
			err = setPrivate(x.tx, x.entry, list)
		} else {
			err = p.Write(s, list)
		}
		if err != nil || s == property.Common {
			return nil, err
		}
		return nil, x.applyClusterName(list)
	}
}

// storedWarning returns ERROR_RESOURCE_PROPERTIES_STORED if the resource is online and a changed
// property takes effect only at its next start. That applies to all private properties and to the
// common ones marked "late". Unchanged values do not count, because clients send whole lists back.
func (x *controlOp) storedWarning(p *property.Object, s property.Scope, list []property.Assignment) (late, err error) {
	if x.class != schema.ClassResource {
		return nil, nil
	}
	facts := restypes.Find(x.kind)
	var info engine.TypeInfo
	if facts.BuiltIn {
		info, _ = x.engine.FindType(x.kind) // without it, every change counts
	}
	list = slices.DeleteFunc(slices.Clone(list), func(a property.Assignment) bool { // these apply at once
		return contains(facts.Secrets, a.Name) || info.IsImmediate(a.Name)
	})
	changes, err := p.ChangesAtNextStart(s, list)
	if !changes || err != nil {
		return nil, err
	}
	state, err := x.resourceState(x.tx, x.entry)
	if err == nil && (state == failover.ResourceOnline || state == failover.ResourceOnlinePending) {
		late = win32.ErrResourcePropertiesStored
	}
	return late, err
}

// listProperties returns the step that lists the properties of the object.
func (x *controlOp) listProperties() reason.Step {
	switch x.class { //nolint:exhaustive // the other classes have the same noun everywhere
	case 0:
		return reason.Properties.Cluster()
	case schema.ClassResourceType:
		return reason.Step{Action: reason.Properties, Class: "type", Name: x.id}
	case schema.ClassGroupSet, schema.ClassAffinityRule:
		return reason.Step{}
	}
	return reason.Step{Action: reason.Properties, Class: nouns[x.class], Name: x.name}
}

// checked parses and validates the property list in the input.
func (x *controlOp) checked(s property.Scope) (*property.Object, []property.Assignment, error) {
	wanted, err := proplist.Parse(x.in)
	if err != nil {
		return nil, nil, err
	}
	if s == property.Private && x.class == schema.ClassResource {
		if wanted, err = splitAddress(x.kind, wanted); err != nil {
			return nil, nil, err
		}
	}
	p, err := x.properties()
	if err == nil && x.opts.Version2 && s == property.Common {
		wanted, err = x.withoutSubstitutes(p, wanted)
	}
	if err != nil {
		return nil, nil, err
	}
	list, err := x.checkList(p, s, wanted)
	if err == nil {
		list, err = x.withoutDerived(p, x.entry, s, list)
	}
	if err == nil && s == property.Private {
		err = x.workloadRules().checkProperties(x, p, list)
	}
	if err == nil && s == property.Private {
		list, err = x.checkServiceName(p, list)
	}
	if err == nil && s == property.Private && x.class == schema.ClassResourceType {
		err = checkNoDeviceDefaults(x.id, list)
	}
	if err == nil && s == property.Private && x.class == schema.ClassGroup {
		err = checkConditions(list)
	}
	if err == nil && s == property.Private && x.class == schema.ClassResource {
		if err = cmp.Or(x.validateWithType(p, list), x.checkWitnessStays(p, list)); err == nil {
			err = x.claim(list)
		}
	}
	if err != nil || s == property.Private {
		return p, list, err
	}
	if x.class == 0 {
		if err = x.checkHeartbeat(list); err != nil {
			return nil, nil, err
		}
	}
	for i, a := range list {
		switch {
		case x.class == 0 && a.Name == schema.ValSecurity:
			err = x.checkNewDescriptor(a.Data)
		case x.class == schema.ClassResource && a.Name == schema.ValPersistentState && a.Data == nil: // without a value the resource would follow its group
			list[i].Data = registry.EncodeDWord(schema.PersistentOffline)
		case x.class == schema.ClassResource && a.Name == "ResourceSpecificStatus": // owned by the handler, but part of the lists that clients send back
			list[i].Data = nil
		case x.class == schema.ClassResourceType && a.Name == schema.ValName:
			err = checkDisplayName(names.Decode(a.Data))
		case x.class == schema.ClassGroupSet && a.Name == schema.ValIsGlobal && x.planned == nil: // control.CheckObjects validates the whole start order
			err = x.mayBeGlobal(x.tx, x.entry, property.Number(a.Data) != 0)
		case x.class == schema.ClassNetwork && a.Name == schema.ValRole && a.Data != nil:
			err = x.checkClientRole(uint32(property.Number(a.Data)))
		case x.class == schema.ClassNetwork && a.Name == "Metric" && a.Data != nil: // an explicit metric turns AutoMetric off
			list = append([]property.Assignment{{Name: "AutoMetric", Type: registry.TypeDWord, Data: registry.EncodeDWord(0)}}, list...)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	return p, list, nil
}

// applyClusterName renames the cluster if the private properties of the cluster name resource
// change. A new DnsName becomes the cluster's name. If only Name is new, it is used for both.
// Unchanged values are ignored, because clients send whole lists back.
func (x *controlOp) applyClusterName(list []property.Assignment) error {
	if x.class != schema.ClassResource {
		return nil
	}
	old, err := schema.ClusterName(x.tx)
	if err != nil {
		return err
	}
	var short, full string
	for _, a := range list {
		switch given := registry.DecodeSZ(a.Data); {
		case a.Name == schema.ValName && given != engine.NetBIOSName(old):
			short = given
		case a.Name == schema.ValDNSName && given != old:
			full = given
		}
	}
	name := cmp.Or(full, short)
	if name == "" {
		return nil
	}
	r, err := x.coreName(x.tx)
	if errors.Is(err, win32.ErrResourceNotFound) || err == nil && r.key != x.key {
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

// validateWithType asks the resource's type to validate the private properties as they would be
// after the change. The client gets ERROR_INVALID_PARAMETER. The explanation goes to the log, and
// to a client that uses control.ExplainPrivate.
func (x *controlOp) validateWithType(p *property.Object, list []property.Assignment) error {
	merged, failed := mergedValues(p, list)
	if failed != nil {
		return failed
	}
	if err := x.checkOCFTimeouts(x.kind, merged); err != nil {
		return err
	}
	if err := x.engine.Validate(x.kind, slices.Collect(maps.Values(merged))); err != nil {
		return refusef(win32.ErrInvalidParameter, "%w", withoutPasswords(err, merged, list))
	}
	return nil
}

// mergedValues returns the private properties of a resource after a change, by folded name. They
// include the defaults of its type.
func mergedValues(p *property.Object, list []property.Assignment) (map[string]registry.Value, error) {
	key, err := p.Parameters()
	if err != nil && p.Key != 0 { // a planned resource has no key
		return nil, err
	}
	merged := map[string]registry.Value{}
	for _, from := range []registry.KeyID{p.TypeParameters, key} {
		if from == 0 {
			continue
		}
		for v, err := range p.Tx.Values(from) {
			if err != nil {
				return nil, err
			}
			merged[registry.FoldName(v.Name)] = v
		}
	}
	for _, a := range list {
		delete(merged, registry.FoldName(a.Name))
		if a.Data != nil {
			merged[registry.FoldName(a.Name)] = registry.Value{Name: a.Name, Type: a.Type, Data: a.Data}
		}
	}
	return merged, nil
}

// explain implements control.ExplainCommon and control.ExplainPrivate.
func explain(s property.Scope) func(*controlOp) ([]byte, error) {
	return stringOutput(func(x *controlOp) (string, error) {
		_, _, err := x.checked(s)
		var refused win32.Status
		switch {
		case err == nil:
			return "", nil
		case errors.As(err, &refused), errors.Is(err, proplist.ErrInvalid):
			return err.Error(), nil
		}
		return "", err
	})
}

// privateOf returns the private schema of a resource type. For a type that is not in the table,
// such as an OCF agent, it asks this node's engine. It returns nil if neither knows the type.
func (c *Cluster) privateOf(kind string) *property.Schema {
	if p := c.schemas.Private(property.ClassName(schema.ClassResource), kind); p != nil || kind == "" {
		return p
	}
	info, err := c.engine.FindType(kind)
	if err == nil && info.Describe != nil {
		info, err = info.Describe()
	}
	if err != nil || len(info.Properties) == 0 {
		return nil // another node may have the type, so store the properties unchecked
	}
	return property.SchemaOf(info)
}
