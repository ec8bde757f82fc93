package wsman

import (
	"context"
	"strconv"
	"strings"

	"clusd/internal/winproto/cim"
)

// The filter dialects.
const (
	dialectWQL         = "http://schemas.microsoft.com/wbem/wsman/1/WQL"
	dialectCQL         = "http://schemas.dmtf.org/wbem/cql/1/dsp0202.pdf" // as far as it equals WQL
	dialectSelector    = "http://schemas.dmtf.org/wbem/wsman/1/wsman/SelectorFilter"
	dialectAssociation = "http://schemas.dmtf.org/wbem/wsman/1/cimbinding/associationFilter"
)

// The values of EnumerationMode. Without one, the items are objects.
const (
	modeEPR          = "EnumerateEPR"
	modeObjectAndEPR = "EnumerateObjectAndEPR"
)

// enumerate starts an enumeration. Its items are read at once, so they do not change between pulls.
func (o *operation) enumerate(ctx context.Context) (err error) {
	if !o.body.is(nsEnum, "Enumerate") {
		return faultSchema.errorf("the body must be the element Enumerate")
	}
	c := &cursor{account: o.account, preciseArrays: o.out.preciseArrays, mode: o.body.child("EnumerationMode").text()}
	if c.mode != "" && c.mode != modeEPR && c.mode != modeObjectAndEPR {
		return faultUnsupported.refuse("enumeration mode", c.mode)
	}
	if o.target.schema {
		err = o.findClasses(ctx, c)
	} else {
		err = o.findInstances(ctx, c)
	}
	if err != nil {
		return err
	}
	c.namespace = o.out.namespace
	o.out.raw("<n:EnumerateResponse>")
	if o.body.child("OptimizeEnumeration") != nil {
		err = o.batch(c, "wsman:")
	} else if err = o.cursors.keep(c); err == nil {
		o.out.leaf("n:EnumerationContext", c.id)
	}
	o.out.raw("</n:EnumerateResponse>")
	return err
}

func (o *operation) findClasses(ctx context.Context, c *cursor) (err error) {
	if o.option("ExcludeClassSpecification", false) {
		c.mode = modeEPR
	}
	c.format = newClassWriter(o.request)
	c.classes, err = o.ns.Classes(ctx, o.target.Class, o.option("IncludeSubclasses", true))
	return err
}

func (o *operation) findInstances(ctx context.Context, c *cursor) (err error) {
	filter := o.body.child("Filter")
	switch dialect := filter.attr("Dialect"); {
	case filter == nil && o.target.Class == allClasses:
		return faultFilter.errorf("a resource URI that ends in * needs a filter")
	case filter == nil:
		c.instances, err = o.ns.Instances(ctx, o.target.Class, true)
	case strings.EqualFold(dialect, dialectWQL), strings.EqualFold(dialect, dialectCQL):
		var result *cim.Result
		if result, err = o.ns.Query(ctx, filter.text()); err != nil {
			return err
		}
		if result.Classes != nil {
			return faultUnsupported.refuse("query of", "meta_class")
		}
		if c.mode != "" && result.Columns != nil && len(result.Class.Keys()) == 0 {
			return faultFilter.errorf("a query for references must select all keys of %s", result.Class.Name)
		}
		c.instances, c.columns = result.Instances, result.Columns
	case strings.EqualFold(dialect, dialectSelector):
		c.instances, err = o.matching(ctx, filter.child("SelectorSet"))
	case strings.EqualFold(dialect, dialectAssociation):
		c.instances, err = o.associated(ctx, filter)
	default:
		return faultDialect.refuse("dialect", dialect)
	}
	return err
}

// matching returns the instances whose properties equal the selectors, DSP0226 annex E.
func (o *operation) matching(ctx context.Context, set *element) ([]*cim.Instance, error) {
	class, _, err := o.resolve(ctx)
	if err != nil {
		return nil, err
	}
	if set == nil {
		return nil, faultFilter.errorf("the filter has no SelectorSet")
	}
	wanted, err := parseSelectors(set)
	if err != nil {
		return nil, err
	}
	for i, k := range wanted {
		p := class.Property(k.Name)
		if p == nil || p.Type.IsArray() || p.Type == cim.Object {
			return nil, faultFilter.errorf("%s has no scalar property %.100q", class.Name, k.Name)
		}
		if wanted[i].Value, err = cim.Convert(k.Value, p.Type); err != nil {
			return nil, faultFilter.errorf("%s: %v", p.Name, err)
		}
	}
	all, err := o.ns.Instances(ctx, class.Name, true)
	var found []*cim.Instance
	for _, inst := range all {
		if matches(inst, wanted) {
			found = append(found, inst)
		}
	}
	return found, err
}

func matches(inst *cim.Instance, wanted []cim.Key) bool {
	for _, k := range wanted {
		if v := inst.Get(k.Name); v == nil || !strings.EqualFold(cim.Text(v), cim.Text(k.Value)) {
			return false
		}
	}
	return true
}

// associated applies an association filter, DSP0227 8.2.
func (o *operation) associated(ctx context.Context, filter *element) ([]*cim.Instance, error) {
	query, isAssociators := filter.child("AssociatedInstances"), true
	if query == nil {
		query, isAssociators = filter.child("AssociationInstances"), false
	}
	parameters := referenceParameters(query.child("Object"))
	if parameters == nil {
		return nil, faultFilter.errorf("the filter needs AssociatedInstances or AssociationInstances with an Object")
	}
	source, err := parseAddress(parameters)
	if err != nil {
		return nil, err
	}
	if o.target.Class == allClasses && o.target.Namespace != source.Namespace && source.Namespace != defaultNamespace {
		// The URI of all classes may lack the namespace, which the object then supplies.
		if err = o.enter(source.Namespace); err != nil {
			return nil, err
		}
	}
	path := cim.Path{Class: source.Class, Keys: source.Keys}
	f := cim.AssociationFilter{Role: query.child("Role").text()}
	if !isAssociators {
		f.AssocClass = query.child("ResultClassName").text()
		return o.ns.References(ctx, path, f)
	}
	f.AssocClass, f.ResultClass = query.child("AssociationClassName").text(), query.child("ResultClassName").text()
	f.ResultRole = query.child("ResultRole").text()
	return o.ns.Associators(ctx, path, f)
}

// pull continues an enumeration. An error ends it.
func (o *operation) pull() error {
	c, err := o.cursors.take(o.body.child("EnumerationContext").text(), o.account)
	if err != nil {
		return err
	}
	if err = o.enter(c.namespace); err != nil { // the account may have lost its access
		return err
	}
	o.out.preciseArrays = c.preciseArrays
	o.out.raw("<n:PullResponse>")
	err = o.batch(c, "n:")
	o.out.raw("</n:PullResponse>")
	return err
}

func (o *operation) release() error {
	_, err := o.cursors.take(o.body.child("EnumerationContext").text(), o.account)
	return err
}

// batch appends the context and as many items as MaxElements and MaxEnvelopeSize allow. prefix is
// that of Items and EndOfSequence, whose namespace differs between Enumerate and Pull.
func (o *operation) batch(c *cursor, prefix string) error {
	const markup = idLen + 256 // what surrounds the items
	limit := uint64(1)
	if e := o.body.child("MaxElements"); e != nil {
		var err error
		if limit, err = strconv.ParseUint(e.text(), 10, 64); err != nil || limit == 0 {
			return faultSchema.errorf("MaxElements must be a positive number")
		}
	}
	items := *o.out
	items.writer = &writer{}
	for n := uint64(0); n < limit && c.next < c.len(); n++ {
		size := len(items.b)
		c.write(&items)
		if len(o.out.b)+len(items.b)+markup > o.room {
			if n == 0 {
				return faultEncodingLimit.errorf("one item is larger than MaxEnvelopeSize, %d bytes", o.maxEnvelope)
			}
			items.b = items.b[:size]
			break
		}
		c.next++
	}
	more := c.next < c.len()
	if more {
		if err := o.cursors.keep(c); err != nil {
			return err
		}
		o.out.leaf("n:EnumerationContext", c.id)
	} else if o.action == actionEnumerate {
		o.out.leaf("n:EnumerationContext", "")
	}
	o.out.raw("<", prefix, "Items>")
	o.out.b = append(o.out.b, items.b...)
	o.out.raw("</", prefix, "Items>")
	if !more {
		o.out.raw("<", prefix, "EndOfSequence/>")
	}
	return nil
}
