package console

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"signalbox/transport/api/shape"
)

// A form that edits something stored may be sent long after it was opened. So it carries a mark of each value that it showed, and
// what was sent is merged with what is stored by then.

// shownField is the hidden field with the marks.
const shownField = "shown"

// trackEdits must follow the fields of every form that edits something stored, while they hold the stored values. It returns a test
// for whether the visitor has changed a field, and Do must send only those. For an API that replaces a whole record, the other
// fields read as they are stored now. If somebody else has changed one of the same fields, Do is not called.
func (f *form) trackEdits(v *visit) (edited func(name string) bool) {
	f.offerStoredValues()
	stored := f.marks(field.values)
	f.Fields = append(f.Fields, field{Name: shownField, Kind: "hidden", Value: stored.Encode()})
	shown, _ := url.ParseQuery(v.PostForm.Get(shownField))
	if len(shown) == 0 {
		shown = stored
	}
	sent := f.marks(func(x field) []string { return v.PostForm[x.Name] })
	edits := map[string]bool{}
	for i, x := range f.Fields {
		if v.Method != http.MethodPost || x.Kind == "hidden" {
			continue
		}
		key := x.setting()
		if !shown.Has(key) || sent.Get(key) == shown.Get(key) || sent.Get(key) == stored.Get(key) {
			v.setValues(x.Name, x.values())
			continue
		}
		edits[x.Name] = true
		if !slices.Equal(shown[key], stored[key]) {
			f.Fields[i].Error, f.hasConflict = x.conflict(), true
		}
	}
	if v.PostForm.Has(shownField) {
		v.setValues(shownField, []string{stored.Encode()}) // a form that comes back has shown the stored values
	}
	f.isUnedited = len(edits) == 0
	return func(name string) bool { return edits[name] }
}

// offerStoredValues adds the choices that are no longer offered, since a browser would send others in their place.
func (f *form) offerStoredValues() {
	for i, x := range f.Fields {
		if x.Kind != "select" && x.Kind != "radio" && x.Kind != "checkboxes" {
			continue
		}
		f.Fields[i].Options = slices.Clone(x.Options)
		for _, value := range x.values() {
			f.Fields[i].offerAs(value, value)
		}
	}
}

// marks has a hash of each setting's values, followed by its revision.
func (f *form) marks(valuesOf func(field) []string) url.Values {
	settings, revisions := map[string][]string{}, map[string]string{}
	for _, x := range f.Fields {
		if x.Kind == "hidden" {
			continue
		}
		revisions[x.setting()] = x.Revision
		for _, value := range valuesOf(x) {
			if value = x.asSent(value); value != "" {
				settings[x.setting()] = append(settings[x.setting()], x.Name+"="+value)
			}
		}
	}
	marks := url.Values{}
	for key, revision := range revisions {
		slices.Sort(settings[key])
		marks.Add(key, fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q", settings[key]))))
		if revision != "" {
			marks.Add(key, revision)
		}
	}
	return marks
}

func revisionAt(changed shape.Time) string { return plain(changed.Std().UnixMicro()) }

func (f field) setting() string { return cmp.Or(f.Setting, f.Name) }

func (f field) values() []string {
	switch {
	case f.Value == "":
		return f.Values
	case f.Kind == "checkbox":
		return []string{"true"}
	}
	return []string{f.Value}
}

var lineBreaks = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// asSent does to a value what the page and a browser do to it, so that their changes are not taken for the visitor's.
func (f field) asSent(value string) string {
	value = lineBreaks.Replace(readable(value))
	if f.Kind == "textarea" {
		return strings.TrimLeft(value, "\n")
	}
	return strings.ReplaceAll(value, "\n", "")
}

// conflict tells the visitor what they would overwrite.
func (f field) conflict() string {
	if f.Revision != "" {
		return "The stored settings were changed after you opened this form. To replace them, check this field and save again."
	}
	var labels []string
	for _, value := range f.values() {
		labels = append(labels, cmp.Or(labelOf(f.Options, value), value))
	}
	now := "“" + clip(200, strings.Join(labels, ", ")) + "”"
	switch {
	case f.Kind == "checkbox" && f.Value != "":
		now = "ticked"
	case len(labels) == 0:
		now = "empty"
	}
	return "This was changed after you opened the form, and is now " + now + ". Save again to replace it."
}

// setValues replaces what was sent for a field.
func (v *visit) setValues(name string, values []string) {
	for _, form := range []url.Values{v.Form, v.PostForm} {
		form.Del(name)
		for _, value := range values {
			form.Add(name, value)
		}
	}
}

// editAttempts bounds saveEdits. Each attempt that fails has let another change through.
const editAttempts = 3

// saveEdits calls save, which reads what is stored and then writes. If another write comes between the two, from a form or the API,
// it starts again, so that trackEdits sees that change too.
func (v *visit) saveEdits(save handler) (*page, error) {
	sent := v.Request
	for attempt := 1; ; attempt++ {
		ctx, end, err := v.c.client().Watch(sent.Context())
		if err != nil {
			return nil, err
		}
		v.Request = sent.Clone(ctx) // trackEdits changes the values
		var p *page
		if err = v.findProject(); err == nil { // it was read before the watch began
			p, err = save(v)
		}
		if overtaken := end(); !overtaken || attempt == editAttempts {
			return p, err
		}
	}
}

// everyField stands in for the test of trackEdits in a form that creates something.
func everyField(string) bool { return true }

// ifEdited is a member of a patch: nil unless the visitor has changed its field.
func ifEdited[T any](isEdited bool, value T) *T {
	if !isEdited {
		return nil
	}
	return &value
}
