package task

import (
	"slices"
	"strings"

	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// withoutMaskedMatches narrows the filter by the tasks of a stretch that match only inside a secret. Otherwise a reader who is shown
// masks could guess a password letter by letter.
func (f Filter) withoutMaskedMatches(tx store.Reader, stretch store.Where) (Filter, error) {
	if f.MaskedBy == nil || f.Containing == "" {
		return f, nil
	}
	spellings := jsonSpellings(f.Containing)
	matches := func(stored []byte) bool {
		doc, err := rawjson.Parse(stored)
		if err != nil { // NULL
			return false
		}
		defer doc.Release()
		shown := strings.ToLower(f.MaskedBy.JSON(doc.Root()))
		return slices.ContainsFunc(spellings, func(text string) bool { return strings.Contains(shown, strings.ToLower(text)) })
	}
	var excluded []int64
	err := store.Each(tx, func(row *store.Row) error {
		var no int64
		var args, kwargs, result []byte
		err := row.Scan(&no, &args, &kwargs, &result)
		if !matches(args) && !matches(kwargs) && !matches(result) {
			excluded = append(excluded, no)
		}
		return err
	}, stretch.Text(`SELECT t.task_no, t.args, t.kwargs, t.result FROM tasks t`), stretch.Args...)
	if err == nil && len(excluded) > 0 {
		f.excluded, err = store.JSONText(excluded)
	}
	return f, err
}
