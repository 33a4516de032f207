// Package roomhttp is what the HTTP surfaces of the rooms plane share: errors as {"detail": …}, the plain text 401, and
// strict reading of bodies. See docs/protocol/rooms.md.
package roomhttp

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/transport"
)

// ShapeError is a body that does not have the shape the route asks for: status 422.
type ShapeError struct {
	Msg        string
	QuotesBody bool // Msg includes a parser's error, which may quote the body
}

// Error names the field and the rule.
func (e *ShapeError) Error() string { return e.Msg }

// Unwrap makes it bad input.
func (e *ShapeError) Unwrap() error { return fault.New(fault.Invalid, "%s", e.Msg) }

// Status is the HTTP status of an error, and of a refused frame (rooms B.3).
func Status(err error) int {
	if _, ok := errors.AsType[*ShapeError](err); ok {
		return http.StatusUnprocessableEntity
	}
	if e, ok := errors.AsType[*fault.Error](err); ok && e.Code == fault.Invalid { // all other codes are as everywhere else
		return http.StatusBadRequest
	}
	return transport.ClassOf(err).Status
}

// refusedDetail is the object form of a detail.
type refusedDetail struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

// Detailer is an error with a detail of its own (rooms B.4).
type Detailer interface{ Detail() any }

// Detail is what stands under "detail": a string, or an object for refusals that clients tell apart.
func Detail(err error) any {
	var own Detailer
	if errors.As(err, &own) {
		return own.Detail()
	}
	if refused, ok := errors.AsType[*room.Refused](err); ok {
		return refusedDetail{refused.Code, refused.Message}
	}
	if shape, ok := errors.AsType[*ShapeError](err); ok {
		return []map[string]string{{"msg": shape.Msg}}
	}
	if e, ok := errors.AsType[*fault.Error](err); ok {
		return e.Msg
	}
	return "internal error"
}

// WriteError answers with the error's status: a text for 401, else {"detail": …}.
func WriteError(w http.ResponseWriter, r *http.Request, err error) {
	status := Status(err)
	transport.SetRetryAfter(w, err)
	if status == http.StatusUnauthorized {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, Detail(err).(string))
		return
	}
	transport.WriteJSON(w, r, status, map[string]any{"detail": Detail(err)})
}

// WriteErrorJSON is WriteError with a JSON body for every status: people's browsers get no text (rooms I).
func WriteErrorJSON(w http.ResponseWriter, r *http.Request, err error) {
	transport.WriteJSON(w, r, Status(err), map[string]any{"detail": Detail(err)})
}

// ReadJSON reads the whole body, which the transport has capped, as JSON in UTF-8. A blank body is an empty object.
func ReadJSON(r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		if _, ok := errors.AsType[*fault.Error](err); ok {
			return nil, err
		}
		return nil, fault.Wrap(fault.Canceled, err, "the body broke off")
	}
	if len(bytes.TrimSpace(body)) == 0 {
		return []byte("{}"), nil
	}
	if body, err = input.JSON(body); err != nil {
		return nil, &ShapeError{Msg: "body: must be a JSON object; it " + err.Error(), QuotesBody: true}
	}
	return bytes.TrimSpace(body), nil
}

// Decode reads a JSON body into v: one object, unknown fields ignored. An absent body is an empty object.
func Decode(r *http.Request, v any) error {
	body, err := ReadJSON(r)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(body, v); err != nil {
		var typed *json.UnmarshalTypeError
		if errors.As(err, &typed) && typed.Field != "" {
			return &ShapeError{Msg: "body." + typed.Field + ": must be " + typed.Type.String() + ", got a JSON " + typed.Value}
		}
		return &ShapeError{Msg: "body: must be a JSON object of the fields of this route: " + err.Error(), QuotesBody: true}
	}
	return nil
}

// Need returns the value of a required field.
func Need[T any](field string, v *T) (T, error) {
	if v == nil {
		var none T
		return none, &ShapeError{Msg: "body." + field + ": is required"}
	}
	return *v, nil
}

// Answer writes a handler's successful response.
func Answer(w http.ResponseWriter, r *http.Request, v any) error {
	transport.WriteJSON(w, r, http.StatusOK, v)
	return nil
}

// Closing ends the connection with the answer: the body is not worth reading.
func Closing(w http.ResponseWriter, err error) error {
	w.Header().Set("Connection", "close")
	return err
}

// Contract is a range of revisions that the server serves (rooms B.4).
type Contract struct {
	Speaks  int `json:"speaks"`
	Accepts int `json:"accepts"`
}

// ServerInfo is how the server describes itself.
type ServerInfo struct {
	Version   *string             `json:"version"` // null when it is not told
	Contracts map[string]Contract `json:"contracts"`
}

// InfoForAgents is what agents are told of a server of that version.
func InfoForAgents(version string) ServerInfo {
	return ServerInfo{optional.Of(version), map[string]Contract{"agent-protocol": {connection.Speaks, connection.Accepts}}}
}
