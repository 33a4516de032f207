package operation

import (
	"cmp"
	"encoding/json"
	"slices"

	"signalbox/appliance/kit/fault"
)

// Clients were written against Switch or against Signalbox. Schemas show Switch's names, ours are taken as well, and
// results hold the members of both.

// spelt is the name under which the caller gave an argument: its alias, when only that has a value.
func (op *operation) spelt(given map[string]json.RawMessage, name string) (string, error) {
	alias, has := op.aliases[name]
	switch {
	case !has || isAbsent(given[alias]):
		return name, nil
	case isAbsent(given[name]):
		return alias, nil
	}
	return "", fault.Field(alias, "is another name for %s; give one of them", name)
}

func isAbsent(raw json.RawMessage) bool { return raw == nil || string(raw) == "null" }

// knows reports whether the name is that of an argument, or its alias.
func (op *operation) knows(name string) bool {
	return slices.ContainsFunc(op.args, func(a arg) bool { return name == a.name || name == cmp.Or(op.aliases[a.name], a.name) })
}

// field is an argument's name for an error: as the caller wrote it.
func (r *request) field(name string) string { return cmp.Or(r.args.spelt[name], name) }

// wrote reports whether the call names one of the arguments, be it with null.
func (r *request) wrote(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return r.args.spelt[name] != "" })
}

// revisionSwitchShapes is the first revision that no client of our own result shapes can have insisted on.
const revisionSwitchShapes = 9

// wantsSwitchShapes decides the results that are a list for the one kind of client and an object for the other.
func (r *request) wantsSwitchShapes() bool {
	for _, c := range r.svc.Connections.List(r.Agent.No) {
		if r.HasConnection && c.ConnectionID == r.ConnectionID {
			floor := c.Declared.Normal().Accepts
			return floor != nil && *floor >= revisionSwitchShapes
		}
	}
	return false
}
