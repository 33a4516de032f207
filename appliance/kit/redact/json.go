package redact

import (
	"bytes"
	"iter"
	"strings"

	"signalbox/appliance/kit/rawjson"
)

const maskLiteral = `"` + Mask + `"`

// An editor returns the literal that replaces a value; see rawjson.AppendEdited.
type editor func(key []byte, v rawjson.Value) (literal string, replace bool)

// apply offers v itself to the editor, and then what is inside it.
func (edit editor) apply(v rawjson.Value) (literal string, changed bool) {
	if literal, ok := edit(nil, v); ok {
		return literal, true
	}
	out, changed := rawjson.AppendEdited(nil, v, edit)
	return string(out), changed
}

// text is apply for callers that need the JSON even if it is unchanged.
func (edit editor) text(v rawjson.Value) string {
	if literal, changed := edit.apply(v); changed {
		return literal
	}
	return string(v.Raw())
}

// JSON returns an application's data, masked by key and by value. Every other byte is kept.
func (r *Redactor) JSON(v rawjson.Value) string { return r.byKeyAndValue().text(v) }

// JSONBytes is JSON for text that is not parsed yet. Text that is not JSON comes back as it is.
func (r *Redactor) JSONBytes(text []byte) []byte {
	doc, err := rawjson.Parse(text)
	if err != nil {
		return text
	}
	defer doc.Release()
	return []byte(r.JSON(doc.Root()))
}

// AppendEvent appends the data of an event, masked by key, and its arguments and outcome also by value. If changed is false,
// nothing was appended.
func (r *Redactor) AppendEvent(dst []byte, data rawjson.Value) (out []byte, changed bool) {
	maskedUpTo := 0
	return rawjson.AppendEdited(dst, data, func(key []byte, v rawjson.Value) (string, bool) {
		if v.Offset() < maskedUpTo { // inside a member that was read already and has no secret
			return "", false
		}
		if r.hides(key, v) {
			return maskLiteral, true
		}
		switch string(key) {
		case "args", "kwargs", "description", // RQ describes a job by its call, with the arguments
			"result", "exception", "exception_message", "traceback", "reason", "error":
			maskedUpTo = v.Offset() + len(v.Raw())
			return r.byKeyAndValue().apply(v)
		}
		return "", false
	})
}

// HasSecretKey reports whether a member somewhere inside v is masked because of its key. An IBAN does not count: it is no
// credential, and a payment cannot be retried without it.
func (r *Redactor) HasSecretKey(v rawjson.Value) (found bool) {
	rawjson.AppendEdited(nil, v, func(key []byte, inner rawjson.Value) (string, bool) {
		found = found || r.hides(key, inner) && !r.verdict(key).iban
		return "", false
	})
	return found
}

// Envelope returns JSON whose keys belong to a protocol, such as an API response. Its strings are masked by value, except for ids
// and cursors, which the reader has to send back. Keys count only inside the members that hold an application's data.
func (r *Redactor) Envelope(v rawjson.Value) string {
	return editor(func(key []byte, v rawjson.Value) (string, bool) {
		switch string(key) {
		case "args", "kwargs", "override_args", "override_kwargs", "result":
			return r.JSON(v), true
		case "id", "next_cursor":
			return "", false
		}
		if bytes.HasSuffix(key, []byte("_id")) {
			return "", false
		}
		return r.maskString(v)
	}).text(v)
}

// EnvelopeBytes is Envelope for JSON that is not parsed yet.
func (r *Redactor) EnvelopeBytes(text []byte) ([]byte, error) {
	doc, err := rawjson.Parse(text)
	if err != nil {
		return nil, err
	}
	defer doc.Release()
	return []byte(r.Envelope(doc.Root())), nil
}

func (r *Redactor) byKeyAndValue() editor {
	afterFlag := false      // a command line as a list: ["--password", "…"]
	var paired map[int]bool // the offsets of values whose names stand beside them
	return func(key []byte, v rawjson.Value) (string, bool) {
		if paired[v.Offset()] {
			return maskLiteral, true
		}
		for secret := range r.pairedSecrets(v) {
			if paired == nil {
				paired = map[int]bool{}
			}
			paired[secret.Offset()] = true
		}
		isFlagValue := afterFlag && key == nil
		afterFlag = false
		if key == nil && bytes.HasPrefix(v.Raw(), []byte(`"--`)) {
			flag, _ := v.Str()
			isFlagValue = false
			afterFlag = wordEnd(flag, 0) == len(flag) && r.isSecretFlag(flag)
		}
		if isFlagValue || r.hides(key, v) {
			return maskLiteral, true
		}
		if v.Kind() == rawjson.Object && r.hasSecretInAKey(v) {
			return r.maskKeys(v), true
		}
		if v.Kind() == rawjson.Int && cardEnd(string(v.Raw()), 0) != 0 {
			return maskLiteral, true
		}
		return r.maskString(v)
	}
}

// pairedSecrets yields the secrets of [["password", …], …] and of {"name": "DB_PASSWORD", "value": …}.
func (r *Redactor) pairedSecrets(v rawjson.Value) iter.Seq[rawjson.Value] {
	return func(yield func(rawjson.Value) bool) {
		for _, pair := range v.Each() {
			if pair.Kind() == rawjson.Array && pair.Len() == 2 && r.isPair(pair.Index(0), pair.Index(1)) && !yield(pair.Index(1)) {
				return
			}
		}
		for key, value := range v.EachRawMember() {
			if !isValueKey(string(key)) {
				continue
			}
			for _, nameKey := range [...]string{"name", "Name", "key", "Key", "ParameterKey"} {
				if r.isPair(v.Get(nameKey), value) && !yield(value) {
					return
				}
			}
			return
		}
	}
}

func (r *Redactor) isPair(name, value rawjson.Value) bool {
	text, _ := name.Str()
	return value.Kind() == rawjson.String && wordEnd(text, 0) == len(text) && r.verdict([]byte(text)).label
}

func (r *Redactor) hasSecretInAKey(object rawjson.Value) bool {
	for key := range object.EachRawMember() {
		text := string(key)
		if r.Text(text) != text {
			return true
		}
	}
	return false
}

// maskKeys rebuilds an object that has a secret in a key, such as a map from URLs to results.
func (r *Redactor) maskKeys(object rawjson.Value) string {
	out := []byte{'{'}
	for key, v := range object.EachRawMember() {
		out = append(rawjson.AppendString(out, r.Text(string(key))), ':')
		if r.hides(key, v) {
			out = append(out, maskLiteral...)
		} else {
			out = append(out, r.JSON(v)...)
		}
		out = append(out, ',')
	}
	out[len(out)-1] = '}'
	return string(out)
}

func (r *Redactor) maskString(v rawjson.Value) (literal string, changed bool) {
	text, _ := v.Str()
	masked := r.Text(text)
	if masked == text {
		return "", false
	}
	return string(rawjson.AppendString(nil, masked)), true
}

// hides reports whether a member is masked because of its key.
func (r *Redactor) hides(key []byte, v rawjson.Value) bool {
	if key == nil {
		return false
	}
	verdict := r.verdict(key)
	return verdict.secret || verdict.fact && holdsText(v) || verdict.card && isCardNumber(strings.Trim(string(v.Raw()), `"`))
}

// holdsText reports whether there is a string somewhere inside a list or an object.
func holdsText(v rawjson.Value) (found bool) {
	rawjson.AppendEdited(nil, v, func(_ []byte, inner rawjson.Value) (string, bool) {
		found = found || inner.Kind() == rawjson.String
		return "", false
	})
	return found
}
