package rule

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Imported is what an import does to one rule: create, update, unchanged or delete.
type Imported struct{ Action, Name, Sentence string }

// Import is a set of rules, each of them whole.
type Import struct {
	Rules  []Change
	Prune  bool // delete the project's other rules
	DryRun bool // only tell
}

// Import makes the project's rules what the set says, by name: all of them or none.
func (s *Service) Import(ctx context.Context, who access.Principal, p access.Project, in Import) (done []Imported, err error) {
	if in.DryRun {
		err = s.o.Store.View(ctx, func(tx store.Reader) error {
			done, _, err = s.plan(tx, who, p, in)
			return err
		})
		return done, err
	}
	err = s.o.Store.Update(ctx, "import automation rules", func(tx *store.Tx) error {
		var rules []Rule
		done, rules, err = s.plan(tx, who, p, in)
		for i := 0; err == nil && i < len(rules); i++ {
			switch action := done[i].Action; action {
			case "delete":
				err = s.remove(tx, who, &rules[i])
			case "create", "update":
				err = s.save(tx, who, &rules[i], "rule."+action+"d")
			}
		}
		return err
	})
	return done, err
}

// plan returns what an import does and the rule of each step, deletions first.
func (s *Service) plan(tx store.Reader, who access.Principal, p access.Project, in Import) (steps []Imported, rules []Rule, err error) {
	stored, err := rulesOf(tx, p.No)
	if err != nil {
		return nil, nil, err
	}
	var actions []string
	for i, c := range in.Rules {
		r, action := Rule{project: p}, "create"
		err := s.change(tx, &r, c)
		if err == nil && slices.ContainsFunc(rules, func(o Rule) bool { return o.Name == r.Name }) {
			err = fault.Field("name", "is that of an earlier rule")
		}
		if fault.Is(err, fault.Invalid) {
			return nil, nil, fault.New(fault.Invalid, "rules[%d].%s", i, fault.Message(err)).
				With("field", fmt.Sprintf("rules[%d].%v", i, fault.Details(err)["field"]))
		}
		if at := slices.IndexFunc(stored, func(o Rule) bool { return o.Name == r.Name }); at >= 0 {
			if action = "update"; reflect.DeepEqual(stored[at].Definition, r.Definition) {
				action = "unchanged"
			}
			stored[at].Definition = r.Definition
			r = stored[at]
			stored = slices.Delete(stored, at, at+1)
		}
		if err == nil && action != "unchanged" {
			err = s.maySave(tx, who, &r)
		}
		if err != nil {
			return nil, nil, err
		}
		rules, actions = append(rules, r), append(actions, action)
	}
	if in.Prune {
		rules, actions = append(stored, rules...), append(slices.Repeat([]string{"delete"}, len(stored)), actions...)
	}
	for i, r := range rules {
		if r, err = s.withChannelNames(tx, r); err != nil {
			return nil, nil, err
		}
		steps = append(steps, Imported{actions[i], r.Name, r.Sentence()})
	}
	return steps, rules, nil
}
