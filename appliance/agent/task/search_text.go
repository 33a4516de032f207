package task

import (
	"slices"
	"strings"

	"signalbox/appliance/agent/task/words"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/redact"
)

// taskText is the text of a task that a search for words looks at.
type taskText struct {
	no        int64
	name      string
	json      [3]string // arguments, keyword arguments, result
	exception string    // with its messages
}

func (t *taskText) columns() []any {
	return []any{&t.no, &t.name, &t.json[0], &t.json[1], &t.json[2], &t.exception}
}

func (t *taskText) appendWords(text words.Text) words.Text {
	for _, field := range t.json {
		text = text.AppendJSON(field)
	}
	return text.Append(t.name).Append(t.exception)
}

func (t *taskText) mask(r *redact.Redactor) {
	t.name, t.exception = r.Text(t.name), r.Text(t.exception)
	for i, stored := range t.json {
		t.json[i] = ""
		if doc, err := rawjson.Parse([]byte(stored)); err == nil {
			t.json[i] = r.JSON(doc.Root())
			doc.Release()
		}
	}
}

// textMatcher finds words, and rejects what matches only inside a secret. Otherwise a reader who is shown masks could guess a
// password letter by letter.
type textMatcher struct {
	phrases    words.Query
	containing string // SQL has found it in the stored text
	maskedBy   *redact.Redactor
	buffer     words.Text
}

func (m *textMatcher) matches(t taskText) bool {
	if !m.hasWords(&t) {
		return false
	}
	if m.maskedBy == nil {
		return true
	}
	t.mask(m.maskedBy)
	return m.hasWords(&t) && slices.ContainsFunc(t.json[:], m.contains)
}

func (m *textMatcher) hasWords(t *taskText) bool {
	m.buffer = t.appendWords(m.buffer[:0])
	return m.phrases.Matches(m.buffer)
}

func (m *textMatcher) contains(field string) bool {
	field = strings.ToLower(field)
	return slices.ContainsFunc(jsonSpellings(m.containing), func(text string) bool { return strings.Contains(field, strings.ToLower(text)) })
}
