package cli

import (
	"strings"
	"time"

	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/term"
)

// Prose is a sentence from the server. A terminal shows its times in the local zone; a pipe keeps them exact.
func (p *Printer) Prose(text string) string {
	if !p.Stdio.IsTerminal {
		return text
	}
	var out strings.Builder
	for _, part := range term.ParseMarkup(text) {
		at, err := rawjson.ParseTime(part.Value)
		isArgument := strings.HasSuffix(out.String(), "--as-of ")
		if part.Kind != term.KindTime || err != nil || isArgument {
			out.WriteString(part.Text)
			continue
		}
		out.WriteString(p.LocalOr(at, time.RFC3339))
		out.WriteString(strings.TrimPrefix(part.Text, part.Value))
	}
	return out.String()
}
