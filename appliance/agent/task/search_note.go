package task

import "signalbox/appliance/kit/redact"

// MaskedSearchNote explains why a search for words or for part of the arguments misses tasks, if it names something that the
// built-in rules mask. Otherwise it is empty.
func MaskedSearchNote(words, containing string) string {
	text := words + "\n" + containing
	switch {
	case redact.Addresses(text) != text:
		return "Email addresses are masked by the agents, and in Celery's events, before tasks are stored. " +
			"Search cannot find masked text; try an order or user ID. No Signalbox setting turns this off."
	case new(redact.Redactor).Text(text) != text:
		return "This looks like a secret. Secrets are always masked before tasks are stored, so search cannot find them."
	}
	return ""
}
