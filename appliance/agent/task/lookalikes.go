package task

import (
	"maps"
	"slices"
	"strings"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// FindResent needs equal arguments. A masked value, a keyword in the place of a position, or a default that was passed hides whether
// two calls are the same work. That is too little to skip a task, so its retry only gets a warning.

// AddLookalikes counts the failed tasks that have a later one, which has not failed, whose arguments may be the same.
func (d *RetryDoubts) AddLookalikes(tx store.Reader, projectNo int64, engine string, ids []string) error {
	byName := map[string][]call{}
	for _, id := range ids {
		c, err := selectCall(tx, RetryTarget{projectNo, engine, id})
		if store.NoRowIsZero(err) != nil {
			return err
		}
		if c.failed && !c.hasRetry && len(c.values) > 0 {
			byName[c.name] = append(byName[c.name], c)
		}
	}
	for _, failed := range byName {
		nearby, err := selectCallsNear(tx, slices.MinFunc(failed, byArrival), slices.MaxFunc(failed, byArrival))
		if err != nil {
			return err
		}
		byFirstValue := map[string][]call{}
		for _, c := range nearby {
			if !c.failed && !c.isVoid && !c.isRetry && len(c.values) > 0 {
				byFirstValue[c.values[0]] = append(byFirstValue[c.values[0]], c)
			}
		}
		for _, c := range failed {
			if slices.ContainsFunc(byFirstValue[c.values[0]], c.mayBeRepeatedBy) {
				d.Lookalikes++
			}
		}
	}
	return nil
}

func (c call) mayBeRepeatedBy(later call) bool {
	if byArrival(later, c) <= 0 || c.arguments == later.arguments && c.isDistinctive() { // see FindResent
		return false
	}
	n := min(len(c.values), len(later.values))
	return slices.Equal(c.values[:n], later.values[:n])
}

// valuesOf lists the positional arguments, and then the others by name. Both texts are inCommonForm.
func valuesOf(args, kwargs string) (values []string) {
	named := map[string]string{}
	for _, text := range []string{args, kwargs} {
		doc, err := rawjson.Parse([]byte(text))
		switch {
		case err != nil && strings.Trim(text, "(){} ") != "":
			values = append(values, text)
		case err != nil:
		case doc.Root().Kind() == rawjson.Array:
			for _, v := range doc.Root().Each() {
				values = append(values, string(v.Raw()))
			}
		case doc.Root().Kind() == rawjson.Object:
			for name, v := range doc.Root().EachMember() {
				named[string(name)] = string(v.Raw())
			}
		}
		if err == nil {
			doc.Release()
		}
	}
	for _, name := range slices.Sorted(maps.Keys(named)) {
		values = append(values, named[name])
	}
	return values
}

func lookalikeWarning(tasks int) string {
	return "For " + human.Count(tasks, "task") + ", a later one may have the same arguments, which are masked or written differently. " +
		"Check in your application's records whether the work was sent again."
}
