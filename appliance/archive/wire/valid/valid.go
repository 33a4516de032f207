// Package valid holds the rules for the messages of the daemon protocol (archive 2, 5.1, 6.2, 7.2). It looks at one message at a
// time; what depends on stored state belongs to the receiver.
//
// Every field has the format of its type or name (fields.go), and may be required (required.go). Once the fields of a message are
// right, they must fit each other (relations.go). No error quotes the input.
package valid

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
)

// Error is a field that breaks a rule.
type Error struct {
	Code  pb.ErrorCode // INVALID_ARGUMENT, unless the rule has a code of its own
	Field string       // path of the field, such as "definition.source.client_id" or "files[3].path"
	Rule  string       // the rule, such as "must be a UUID"
}

// Error reads "<field>: <rule>".
func (e *Error) Error() string { return e.Field + ": " + e.Rule }

// Detail returns the error as the protocol reports it.
func (e *Error) Detail() *pb.ErrorDetail {
	return Detail(e.Code, e.Error(), "field", e.Field)
}

// Fault returns the error as a *fault.Error of the code Invalid.
func (e *Error) Fault() error { return fault.Field(e.Field, "%s", e.Rule) }

// AsError returns the *Error in err's chain. Any other error becomes INTERNAL with a fixed text; nil stays nil.
func AsError(err error) *Error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	return &Error{Code: pb.ErrorCode_ERROR_CODE_INTERNAL, Field: "message", Rule: "could not be checked"}
}

func broken(rule string, args ...any) *Error {
	return &Error{Code: pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, Rule: fmt.Sprintf(rule, args...)}
}

func unsupported(rule string) *Error {
	return &Error{Code: pb.ErrorCode_ERROR_CODE_UNSUPPORTED, Rule: rule}
}

// in puts the field that holds the broken value before the error's path.
func (e *Error) in(field string) *Error {
	e.Field = strings.TrimSuffix(field+"."+e.Field, ".")
	return e
}

// Message checks any message of the schema, with all that it holds. The error is an *Error for the first field that breaks a rule.
func Message(m proto.Message) error {
	r := m.ProtoReflect()
	if !r.IsValid() {
		return broken("is required").in("message")
	}
	if err := rulesOf(r.Descriptor()).check(r); err != nil {
		return err
	}
	return nil
}

// messageRules leave out the fields of which every value is valid, since a tree may have millions of entries.
type messageRules struct {
	fields []fieldRules
	oneofs []protoreflect.OneofDescriptor // the required ones
}

type fieldRules struct {
	field    protoreflect.FieldDescriptor
	format   format // of the value, or of each element of a list; nil for any
	most     int    // elements of a list; 0 for any number
	required bool
}

var knownRules sync.Map // *messageRules by protoreflect.FullName

func rulesOf(md protoreflect.MessageDescriptor) *messageRules {
	if known, ok := knownRules.Load(md.FullName()); ok {
		return known.(*messageRules)
	}
	r := new(messageRules)
	names := strings.Fields(required[md.Name()])
	for i := range md.Fields().Len() {
		fd := md.Fields().Get(i)
		f := fieldRules{field: fd, format: formatOf(fd), most: lookUp(longest, fd), required: slices.Contains(names, string(fd.Name()))}
		if f.format != nil || f.most > 0 || f.required {
			r.fields = append(r.fields, f)
		}
	}
	for _, name := range names {
		if oneof := md.Oneofs().ByName(protoreflect.Name(name)); oneof != nil {
			r.oneofs = append(r.oneofs, oneof)
		}
	}
	knownRules.Store(md.FullName(), r)
	return r
}

func (r *messageRules) check(m protoreflect.Message) *Error {
	if !m.IsValid() {
		return broken("is required")
	}
	for _, f := range r.fields {
		if err := f.check(m); err != nil {
			return err
		}
	}
	for _, oneof := range r.oneofs {
		if m.WhichOneof(oneof) == nil {
			return broken("is required").in(string(oneof.Name()))
		}
	}
	var c checker
	c.relations(m.Interface())
	return c.err
}

func (f fieldRules) check(m protoreflect.Message) *Error {
	var err *Error
	switch {
	case !m.Has(f.field):
		err = f.checkUnset()
	case f.field.IsList():
		return f.checkList(m.Get(f.field).List())
	case f.format != nil:
		err = f.format(m.Get(f.field))
	}
	if err != nil {
		return err.in(string(f.field.Name()))
	}
	return nil
}

func (f fieldRules) checkUnset() *Error {
	switch {
	case !f.required:
		return nil
	case f.field.Enum() != nil:
		return unsupported("is required")
	case f.field.Kind() == protoreflect.StringKind && f.format != nil && !f.field.IsList():
		if err := f.format(f.field.Default()); err != nil { // the format's own rule and code say more
			return err
		}
	}
	return broken("is required")
}

func (f fieldRules) checkList(list protoreflect.List) *Error {
	if f.most > 0 && list.Len() > f.most {
		return broken("must have at most %d elements", f.most).in(string(f.field.Name()))
	}
	for i := 0; f.format != nil && i < list.Len(); i++ {
		if err := f.format(list.Get(i)); err != nil {
			return err.in(element(string(f.field.Name()), i))
		}
	}
	return nil
}

func element(list string, i int) string { return fmt.Sprintf("%s[%d]", list, i) }

// checker keeps the first relation that does not hold.
type checker struct{ err *Error }

func (c *checker) must(ok bool, field, rule string) {
	if !ok {
		c.fail(field, broken("%s", rule))
	}
}

func (c *checker) fail(field string, err *Error) {
	if c.err == nil {
		c.err = err.in(field)
	}
}
