package task

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/agent/celeryevent"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// When an order fails, its application or its customer often sends it again, under a new id. The later task then stands for the work:
// it has done it, will do it, or is the one to retry. Equal arguments do not prove equal work, so whatever skips such a task says so.

// call is a task with its name and arguments.
type call struct {
	RetryTarget
	id        uuid.UUID
	name      string
	arguments string   // see inCommonForm
	values    []string // see valuesOf
	failed    bool     // or was lost, or has expired
	hasRetry  bool     // that may have run
	isRetry   bool
	isVoid    bool // it was cancelled, or ended without a result
}

// inCommonForm gives the same text for a value that an agent has reported as JSON, and that Celery's events have printed.
func inCommonForm(stored []byte) string {
	var printed string
	if json.Unmarshal(stored, &printed) == nil {
		value, err := celeryevent.LiteralToJSON(printed)
		if err != nil {
			return printed
		}
		stored = value
	}
	doc, err := rawjson.Parse(stored)
	if err != nil {
		return string(stored)
	}
	defer doc.Release()
	return string(rawjson.AppendCanonical(nil, doc.Root()))
}

// isDistinctive reports whether there are arguments, and none is masked or cut.
func (c call) isDistinctive() bool {
	isLossy := slices.ContainsFunc(lossMarks[:], func(mark string) bool { return strings.Contains(c.arguments, mark) })
	return !isLossy && !strings.Contains(c.arguments, "...") && strings.Trim(strings.ReplaceAll(c.arguments, "null", ""), `"[](){} `) != ""
}

// FindResent returns those of the tasks that failed or were lost, and have a later task with the same name and arguments.
func FindResent(tx store.Reader, targets ...RetryTarget) (map[RetryTarget]bool, error) {
	byName := map[[2]string][]call{}
	for _, target := range targets {
		c, err := selectCall(tx, target)
		if store.NoRowIsZero(err) != nil {
			return nil, err
		}
		if c.failed && !c.hasRetry && c.isDistinctive() {
			key := [2]string{c.Engine, c.name}
			byName[key] = append(byName[key], c)
		}
	}
	resent := map[RetryTarget]bool{}
	for _, failed := range byName {
		nearby, err := selectCallsNear(tx, slices.MinFunc(failed, byArrival), slices.MaxFunc(failed, byArrival))
		if err != nil {
			return nil, err
		}
		latest := latestByArguments(nearby)
		for _, c := range failed {
			if later, ok := latest[c.arguments]; ok && byArrival(later, c) > 0 {
				resent[c.RetryTarget] = true
			}
		}
	}
	return resent, nil
}

// IsResentDuring reports whether the task was sent again after a bulk retry had chosen it. It is asked before each of that one's
// retries, so it reads only the tasks that have arrived since.
func (t RetryTarget) IsResentDuring(tx store.Reader, parentNo int64) (bool, error) {
	c, err := selectCall(tx, t)
	if err != nil || !c.failed || !c.isDistinctive() {
		return false, store.NoRowIsZero(err)
	}
	arrived, err := selectCallsDuring(tx, c, parentNo)
	if err != nil || !slices.ContainsFunc(arrived, func(later call) bool { return later.arguments == c.arguments && !later.isVoid }) {
		return false, err
	}
	resent, err := FindResent(tx, t)
	return resent[t], err
}

var digits = regexp.MustCompile(`[0-9]+`)

// clue is a part of the arguments that every form of them contains; "" if there is none.
func (c call) clue() string {
	longest := ""
	if strings.Contains(c.arguments, `\`) { // an escape has digits of its own
		return ""
	}
	for _, run := range digits.FindAllString(c.arguments, -1) {
		if len(run) > len(longest) {
			longest = run
		}
	}
	return longest
}

func byArrival(a, b call) int { return bytes.Compare(a.id[:], b.id[:]) }

// latestByArguments is empty if several calls failed and all look alike, as when argsrepr hides their arguments.
func latestByArguments(calls []call) map[string]call {
	latest := map[string]call{}
	failures, seen := 0, map[string]bool{}
	for _, c := range calls {
		if !c.isDistinctive() {
			continue
		}
		seen[c.arguments] = true
		if c.failed && !c.isRetry {
			failures++
		}
		if !c.isVoid && byArrival(c, latest[c.arguments]) > 0 {
			latest[c.arguments] = c
		}
	}
	if failures > 1 && len(seen) == 1 {
		return nil
	}
	return latest
}

// FullStatus is the status with Resent, without the command of that number. It reads thousands of rows.
func (t RetryTarget) FullStatus(tx store.Reader, except int64) (RetryStatus, error) {
	s, err := t.StatusAmong(tx, 0, except)
	if err != nil {
		return s, err
	}
	resent, err := FindResent(tx, t)
	s.Resent = resent[t]
	return s, err
}

func resentWarning(tasks int) string {
	return "For " + human.Count(tasks, "task") + ", a later one has the same arguments, so a retry may do the work twice."
}
