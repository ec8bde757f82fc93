// Package restart holds the rule by which a group is restarted, one resource at a time.
package restart

import (
	"errors"
	"slices"

	"clusd/opnums/win32"
)

// Order returns the resources of a group that must be restarted, so that all of them restart.
// providers has the dependencies of each: a resource needs one provider of each set.
//
// A resource with a mandatory provider restarts together with that provider. A resource with only
// alternative providers may stay up, so it is restarted separately, last.
func Order(members []string, providers map[string][][]string) []string {
	var first, last []string
	for _, m := range members {
		switch sets := providers[m]; {
		case len(sets) == 0:
			first = append(first, m)
		case !slices.ContainsFunc(sets, func(set []string) bool { return len(set) == 1 }):
			last = append(last, m)
		}
	}
	return append(first, last...)
}

// Group begins the restart of a group: it passes the resources of Order to request. It returns the
// refusal if none has begun, as during a move.
func Group(members []string, providers map[string][][]string, request func(resource string) error) (refusal error) {
	begun := false
	for _, resource := range Order(members, providers) {
		switch err := request(resource); {
		case errors.Is(err, win32.ErrInvalidState): // it is starting or stopping already
			refusal = err
		case err != nil && !errors.Is(err, win32.ErrIOPending):
			return err
		default:
			begun = true
		}
	}
	if begun {
		return nil
	}
	return refusal
}
