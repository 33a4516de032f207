package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/transport"
)

// form is a question to the visitor: a page of its own, or with scripts a dialog.
type form struct {
	Title    string
	Text     []string // names the thing, the count and the effect
	Warnings []string // follow Text; written by the server, with its markup
	Links    []link   // buttons above the fields, which may lead to another site
	Fields   []field
	Confirm  string // a name that must be typed, for what cannot be called back
	Verb     string // on the button: "Retry 37 tasks". Without one the form only informs
	Danger   bool
	Cancel   string // URL to go back to
	CLI      string

	Alternative *link // another form, such as a riskier variant of this one

	// Do acts on what was sent. If it fails, the form is shown again as it was filled in, with the error at its field.
	Do func() (*page, error)
	// SavesUnedited is for a form with trackEdits whose Do has an effect even if no field was changed.
	SavesUnedited bool

	// A form with more than fields has a view of its own, which gets the form and uses "form-fields" and "form-buttons".
	View   string
	Data   any
	Bare   bool
	Assets []string

	// Filled in by dialog.
	Action, RequestID, Error string
	// Filled in by trackEdits.
	hasConflict, isUnedited bool
}

// sending is the Do of a form that calls a route of the API without a body, and answers with next.
func (v *visit) sending(method, path string, next *page) func() (*page, error) {
	return func() (*page, error) { return next, v.call(method, path, nil, nil) }
}

// field is one input. With the name of the API's field it gets the API's errors.
type field struct {
	Name, Label, Help string
	// Kind is a type of <input>, or "textarea", "select", "radio" or "checkboxes". The default is text.
	Kind         string
	Value        string   // of a checkbox: any text ticks it
	Values       []string // of checkboxes
	Options      []option // choices; for text, suggestions
	Placeholder  string
	Autocomplete string
	Required     bool
	Advanced     bool // folded under "More options"
	Torrents     bool // means something only with a torrent client
	Error        string

	// These are for trackEdits.
	Setting  string // shared by fields that only make sense together, so that a change to one is a change to all
	Revision string // of a stored value that is never shown: changes whenever that does
}

type option struct{ Value, Label, Help string }

// options are choices that are their own labels.
func options(values ...string) []option {
	out := make([]option, len(values))
	for i, value := range values {
		out[i] = option{Value: value, Label: value}
	}
	return out
}

// tickedIf is the Value of a checkbox.
func tickedIf(on bool) string {
	if on {
		return "true"
	}
	return ""
}

// Has reports whether an option is chosen.
func (f field) Has(value string) bool { return f.Value == value || slices.Contains(f.Values, value) }

// Dismiss labels the button that leaves the form.
func (f *form) Dismiss() string {
	switch {
	case f.Verb == "":
		return "Close"
	case strings.HasPrefix(f.Verb, "Cancel"):
		return "Go back"
	}
	return "Cancel"
}

// Folded returns the advanced fields.
func (f *form) Folded() []field {
	return slices.DeleteFunc(slices.Clone(f.Fields), func(f field) bool { return !f.Advanced })
}

// Unfold reports whether an advanced field has an error.
func (f *form) Unfold() bool {
	return slices.ContainsFunc(f.Fields, func(f field) bool { return f.Advanced && f.Error != "" })
}

// dialog is a form and its action. build runs for both, and must change nothing.
func dialog(path string, build func(*visit) (*form, error)) route {
	save := func(v *visit) (*page, error) {
		f, err := v.prepare(build)
		if err != nil {
			return nil, err
		}
		p, err := f.submit(v)
		if err == nil || fault.CodeOf(err) == fault.Internal {
			return p, err
		}
		f.refill(v)
		f.blame(err)
		p = f.page()
		p.Status = transport.ClassOf(err).Status
		return p, nil
	}
	return route{
		path: path,
		get: func(v *visit) (*page, error) {
			f, err := v.prepare(build)
			if err != nil {
				return nil, err
			}
			return f.page(), nil
		},
		post: once(func(v *visit) (*page, error) {
			if v.PostForm.Has(shownField) {
				return v.saveEdits(save)
			}
			return save(v)
		}),
	}
}

func (v *visit) prepare(build func(*visit) (*form, error)) (*form, error) {
	f, err := build(v)
	if err != nil {
		return nil, err
	}
	if err := v.dropTorrentFields(f); err != nil {
		return nil, err
	}
	f.Action, f.RequestID = withQuery(v.here(), v.URL.Query()), v.requestID()
	if f.Confirm != "" {
		f.Fields = append(f.Fields, field{Name: "confirm", Label: "Type “" + f.Confirm + "” to confirm", Required: true})
	}
	return f, nil
}

// requestID is the same each time that one form is sent. As an idempotency key it also absorbs a repeat after a restart.
func (v *visit) requestID() string {
	if id, err := uuid.Parse(v.PostForm.Get("request_id")); err == nil {
		return id.String()
	}
	return uuid.NewString()
}

func (f *form) submit(v *visit) (*page, error) {
	switch {
	case f.Do == nil:
		return nil, fault.New(fault.Conflict, "nothing was changed")
	case f.hasConflict:
		return nil, fault.New(fault.Conflict, "nothing was saved, because your changes conflict with newer ones")
	case f.isUnedited && !f.SavesUnedited:
		return done(f.Cancel, "Nothing was changed."), nil
	}
	for _, field := range f.Fields {
		if field.Kind == "checkbox" || field.Kind == "checkboxes" {
			// A box without a tick sends nothing, and the query of the link that led here must not speak for it.
			v.Form[field.Name] = v.PostForm[field.Name]
		}
		if field.Required && v.value(field.Name) == "" {
			return nil, fault.Field(field.Name, "must not be empty")
		}
	}
	if f.Confirm != "" && v.value("confirm") != strings.TrimSpace(readable(f.Confirm)) {
		return nil, fault.Field("confirm", "does not match")
	}
	return f.Do()
}

// refill puts back what was sent, except passwords.
func (f *form) refill(v *visit) {
	for i := range f.Fields {
		if field := &f.Fields[i]; field.Kind != "password" {
			field.Value, field.Values = v.PostForm.Get(field.Name), v.PostForm[field.Name]
		}
	}
}

// blame shows an error at the field that it names, else above the form.
func (f *form) blame(err error) {
	name, rule := fault.FieldOf(err)
	for i, field := range f.Fields {
		if field.Kind != "hidden" && name != "" && field.Name == name {
			f.Fields[i].Error = sentence(rule)
			return
		}
	}
	f.Error = sentence(fault.Message(err))
}

func (f *form) page() *page {
	return &page{View: cmp.Or(f.View, "form"), Data: f, Title: f.Title, CLI: f.CLI, Bare: f.Bare, Assets: f.Assets}
}
