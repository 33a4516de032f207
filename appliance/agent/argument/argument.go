// Package argument keeps the secrets in a task's arguments out of the database. A schedule, a buffered run, a command and a task store
// their arguments masked, which is what every reader sees, and beside them the real ones, encrypted under the master secret.
package argument

import (
	"bytes"
	"maps"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/redact"
	"signalbox/appliance/kit/secret"
)

// fields are the members of a command's payload that hold arguments.
var fields = [...]string{"args", "kwargs", "override_args", "override_kwargs"}

// Values are arguments as JSON, by the name of their field.
type Values map[string][]byte

// In returns the arguments in a command's payload.
func In(payload []byte) Values {
	doc, err := rawjson.Parse(payload)
	if err != nil {
		return nil
	}
	defer doc.Release()
	values := Values{}
	for _, field := range fields {
		if v := doc.Root().Get(field); !v.IsAbsent() {
			values[field] = bytes.Clone(v.Raw())
		}
	}
	return values
}

// Into returns a command's payload with these arguments in the place of its own.
func (v Values) Into(payload []byte) ([]byte, error) {
	doc, err := rawjson.Parse(payload)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "the payload of a command is not JSON")
	}
	defer doc.Release()
	return rawjson.Canonical(rawjson.AppendCanonicalObject(nil, doc.Root(), "", v.members()))
}

func (v Values) members() (members []rawjson.Member) {
	for _, field := range slices.Sorted(maps.Keys(v)) {
		members = append(members, rawjson.Member{Key: field, Value: v[field]})
	}
	return members
}

func (v Values) equal(other Values) bool { return maps.EqualFunc(v, other, bytes.Equal) }

// CheckUnmasked refuses arguments that were copied from a masked record.
func (v Values) CheckUnmasked() error {
	for _, field := range fields {
		if HasMask(v[field]) {
			return errMasked(field)
		}
	}
	return nil
}

// Restore puts stored secrets back into arguments that were copied from the shown ones. See Unmask.
func (v Values) Restore(shown, real Values) error {
	for _, field := range fields {
		if !HasMask(v[field]) {
			continue
		}
		whole, ok := Unmask(v[field], shown[field], real[field])
		if !ok {
			return errMasked(field)
		}
		v[field] = whole
	}
	return nil
}

func errMasked(field string) error {
	return fault.Field(field, "replace [REDACTED] with the real value")
}

// HasMask reports whether JSON contains a mask, the server's or an agent's.
func HasMask(value []byte) bool {
	canonical, _ := rawjson.Canonical(value) // invalid JSON is refused elsewhere
	return bytes.Contains(canonical, []byte(redact.MaskPrefix))
}

// Sealer masks, encrypts and decrypts arguments. A nil Sealer finds no secrets. Safe for concurrent use.
type Sealer struct {
	box      *secret.Sealer
	redactor *redact.Redactor
}

// NewSealer returns a Sealer for what the redactor takes for a secret.
func NewSealer(box *secret.Sealer, redactor *redact.Redactor) *Sealer {
	return &Sealer{box: box, redactor: redactor}
}

// Mask returns the arguments as they are stored and shown.
func (s *Sealer) Mask(values Values) Values {
	if s == nil {
		return values
	}
	masked := Values{}
	for field, value := range values {
		masked[field] = s.redactor.JSONBytes(value)
	}
	return masked
}

// Seal encrypts the real arguments, or returns nil if the shown ones hide nothing. The result is bound to the project and not to a
// row, so that a schedule can pass it on to its runs without decrypting it.
func (s *Sealer) Seal(project uuid.UUID, shown, real Values) []byte {
	if s == nil || shown.equal(real) {
		return nil
	}
	return s.box.Seal(rawjson.AppendCanonicalObject(nil, rawjson.Value{}, "", real.members()), project[:])
}

// ErrUnreadable is the error of arguments that none of the master secrets decrypts.
var ErrUnreadable = fault.New(fault.Conflict,
	"cannot decrypt a secret in the arguments, which were stored under another master secret; restore that secret, or enter the arguments again")

// Open decrypts what Seal made.
func (s *Sealer) Open(project uuid.UUID, sealed []byte) (Values, error) {
	values, _, err := s.open(project, sealed)
	return values, err
}

func (s *Sealer) open(project uuid.UUID, sealed []byte) (values Values, current bool, err error) {
	if s == nil {
		return nil, false, ErrUnreadable
	}
	plain, current, err := s.box.Open(sealed, project[:])
	if err != nil {
		return nil, false, ErrUnreadable
	}
	if values = In(plain); len(values) == 0 {
		return nil, false, ErrUnreadable
	}
	return values, current, nil
}

// SealPayload returns a command's payload with masked arguments, and the encrypted ones; nil if there is no secret.
func (s *Sealer) SealPayload(project uuid.UUID, payload []byte) (shown, sealed []byte, err error) {
	real := In(payload)
	masked := s.Mask(real)
	if sealed = s.Seal(project, masked, real); sealed == nil {
		return payload, nil, nil
	}
	shown, err = masked.Into(payload)
	return shown, sealed, err
}

// OpenPayload reverses SealPayload.
func (s *Sealer) OpenPayload(project uuid.UUID, shown, sealed []byte) ([]byte, error) {
	if sealed == nil {
		return shown, nil
	}
	real, err := s.Open(project, sealed)
	if err != nil {
		return nil, err
	}
	return real.Into(shown)
}
