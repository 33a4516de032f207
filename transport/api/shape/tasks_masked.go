package shape

import (
	"bytes"
	"slices"
	"strings"

	"signalbox/appliance/kit/redact"
)

// MaskedNote explains an error or a value of which only the mask is left. It is empty if there is none.
func (t Task) MaskedNote(attempts []TaskAttempt) string {
	masked := t.Traceback != nil && *t.Traceback == redact.Mask
	for _, a := range attempts {
		_, message, _ := strings.Cut(a.Error, ": ")
		masked = masked || a.Error == redact.Mask || message == redact.Mask
	}
	values := slices.Concat(t.Args, t.Kwargs, t.Result)
	if !masked && !bytes.Contains(values, []byte(`"`+redact.Mask+`"`)) {
		return ""
	}
	return redact.Mask + " hides a secret or an email address. If a message, traceback, argument or result contains one, " +
		"the worker's agent replaces all of it before sending. Check the worker's log for the original."
}
