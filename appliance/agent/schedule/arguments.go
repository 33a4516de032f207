package schedule

import (
	"bytes"

	"signalbox/appliance/agent/argument"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/redact"
)

func (s *Schedule) arguments() argument.Values {
	return argument.Values{"args": s.Args, "kwargs": s.Kwargs}
}

// sealArguments masks the arguments that a user has given, and encrypts the real ones. A mask in them stands for the secret that
// before has in that place; before is the zero Schedule for a new one.
func (s *Schedule) sealArguments(sealer *argument.Sealer, before *Schedule) error {
	if sameJSON(s.Args, before.Args) && sameJSON(s.Kwargs, before.Kwargs) {
		return nil // without decrypting, so that other fields can be changed after the master secret was lost
	}
	if err := checkArguments(s.arguments()); err != nil {
		return err
	}
	stored := before.arguments()
	var unreadable error
	if before.Sealed != nil {
		stored, unreadable = sealer.Open(s.ProjectID, before.Sealed)
	}
	given, real := s.arguments(), argument.Values{}
	var replaced []string
	for _, field := range []string{"args", "kwargs"} {
		value, ok := argument.Unmask(given[field], before.arguments()[field], stored[field])
		switch {
		case ok:
		case !s.Ours(): // only a record, perhaps of a reported schedule: its arguments are never sent
			value = given[field]
		case unreadable != nil:
			return fault.Field(field, "replace [REDACTED] with the real value: the stored one needs another master secret")
		default:
			return fault.Field(field, "replace [REDACTED] with the real value: it keeps a stored secret only where the schedule shows it")
		}
		real[field] = value
		if !sameJSON(value, stored[field]) {
			replaced = append(replaced, field)
		}
	}
	if len(replaced) == 0 {
		s.Args, s.Kwargs, s.Sealed = before.Args, before.Kwargs, before.Sealed
		return nil
	}
	if err := checkArguments(real); err != nil {
		return err
	}
	// Masking what was given keeps a secret hidden after the option before it was renamed.
	shown := sealer.Mask(given)
	s.Args, s.Kwargs = shown["args"], shown["kwargs"]
	s.Sealed = sealer.Seal(s.ProjectID, shown, real)
	s.replaced = replaced
	return nil
}

func (s *Schedule) sameArguments(other *Schedule) bool {
	return sameJSON(s.Args, other.Args) && sameJSON(s.Kwargs, other.Kwargs) && bytes.Equal(s.Sealed, other.Sealed)
}

// SendsArguments reports whether a task has the arguments that the schedule gives it, apart from their secrets.
func (s *Schedule) SendsArguments(args, kwargs []byte) bool {
	return looksLike(s.Args, args) && looksLike(s.Kwargs, kwargs)
}

// looksLike allows for a task's arguments being masked only by key, and a schedule's also by value.
func looksLike(shown, ofTask []byte) bool {
	return sameJSON(shown, ofTask) || argument.HasMask(shown) && sameJSON(shown, builtInRedactor.JSONBytes(ofTask))
}

var builtInRedactor redact.Redactor
