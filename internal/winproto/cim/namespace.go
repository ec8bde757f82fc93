// Package cim is the data model that WMI and WS-Management share: the types, classes, instances
// and object paths of the Common Information Model (DMTF DSP0004), and the operations on a
// namespace. It knows no transport and no particular class.
//
// Names of namespaces, classes, properties, methods and qualifiers ignore case.
package cim

import (
	"context"
	"strings"
)

// Namespace is one namespace as one authenticated caller sees it. It checks the caller's access in
// every method, is safe for concurrent use, and needs no closing. Errors are of the type [*Error].
// The classes and instances that it returns may be shared: clone an instance before changing it.
type Namespace interface {
	// Name returns the name as WMI spells it, such as `ROOT\MSCluster`.
	Name() string
	// Server returns the name of the computer that serves the namespace.
	Server() string

	// Class returns the class with the given name.
	Class(ctx context.Context, name string) (*Class, error)
	// Classes returns the direct subclasses of a class, or all its descendants if deep is set.
	// An empty superclass stands for the root. A class comes after its superclass.
	Classes(ctx context.Context, superclass string, deep bool) ([]*Class, error)

	// Instance returns the instance with the given path.
	Instance(ctx context.Context, path Path) (*Instance, error)
	// Instances returns the instances of a class, and those of its subclasses if deep is set.
	Instances(ctx context.Context, class string, deep bool) ([]*Instance, error)
	// Put changes the existing instance that has the keys of inst, and returns it as it is
	// afterwards. Properties that are null, missing or unchanged in inst are left alone.
	// Properties are matched by name and converted, so the class of inst may come from a client.
	Put(ctx context.Context, inst *Instance) (*Instance, error)

	// Query runs a WQL query: SELECT, ASSOCIATORS OF or REFERENCES OF.
	Query(ctx context.Context, query string) (*Result, error)
	// Subscribe starts an event query. ctx limits only the start. The caller must close the result.
	Subscribe(ctx context.Context, query string) (Subscription, error)
	// Associators returns the instances that are associated with the instance at path.
	Associators(ctx context.Context, path Path, filter AssociationFilter) ([]*Instance, error)
	// References returns the associations that refer to the instance at path. It uses the fields
	// AssocClass and Role of the filter.
	References(ctx context.Context, path Path, filter AssociationFilter) ([]*Instance, error)

	// Invoke calls a method of the instance at path, or a static method if path names a class.
	// The arguments are matched by name and converted, and in may be nil. The result is an
	// instance of [Method.Output], or nil if the method has no output.
	Invoke(ctx context.Context, path Path, method string, in *Instance) (*Instance, error)
}

// Result is the answer to a query.
type Result struct {
	// Class is the class after FROM, reduced to the selected columns. It is nil for ASSOCIATORS OF,
	// REFERENCES OF and a schema query.
	Class *Class
	// Columns are the selected properties, in the order of the query and the spelling of the
	// class. They are nil if the query selects whole instances.
	Columns []string
	// Instances may belong to different classes. Instances of one class share one *Class. If
	// there are Columns, that class has only those properties (see [Class.Project]).
	Instances []*Instance
	// Classes is the answer to a schema query, which selects from meta_class. It is nil for others.
	Classes []*Class
}

// AssociationFilter narrows the associations of an instance. An empty field matches everything,
// and a class matches its subclasses too.
type AssociationFilter struct {
	AssocClass  string // the class of the association
	Role        string // the association's reference to the given instance
	ResultClass string // the class of the instance at the other end
	ResultRole  string // the association's reference to the other end
}

// NormalizeNamespace returns a namespace name in lower case, with forward slashes and without a
// server: `\\.\ROOT\MSCluster` becomes "root/mscluster".
func NormalizeNamespace(name string) string {
	name = strings.ReplaceAll(name, `\`, "/")
	if rest, ok := strings.CutPrefix(name, "//"); ok {
		_, name, _ = strings.Cut(rest, "/")
	}
	return strings.ToLower(strings.Trim(name, "/"))
}
