package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/transport"
)

// APIError is a refusal of the server: its envelope turned back into a fault.
type APIError struct {
	Fault     *fault.Error
	WireCode  string // as sent; may be one that fault does not know
	Status    int
	RequestID string
	bare      bool   // the answer held no error document
	Hint      string // next step, "" when there is none
}

func (e *APIError) Error() string {
	msg := OneLine(e.Fault.Msg)
	if e.RequestID != "" && e.Fault.Code == fault.Internal {
		msg += " (request " + OneLine(e.RequestID) + ")"
	}
	return msg
}

func (e *APIError) Unwrap() error { return e.Fault }

// envelope is the server's, or what stands in its place.
type envelope struct {
	transport.Envelope
	Detail json.RawMessage `json:"detail"` // what rate buckets and framework validation answer instead
	Reason string          `json:"reason"` // what the readiness route answers instead
}

// DecodeError reads the error envelope; an answer without one, say of a proxy in between, is understood by its status.
func DecodeError(resp *http.Response, body []byte) *APIError {
	var env envelope
	if json.Unmarshal(body, &env) != nil {
		env = envelope{}
	}
	code := fault.Code(env.Error)
	if !slices.Contains(fault.All(), code) {
		code = codeOfStatus(resp.StatusCode)
	}
	bare := env.Error == "" && env.Message == "" && env.Detail == nil && env.Reason == ""
	byStatus := fmt.Sprintf("server answered %d %s", resp.StatusCode, http.StatusText(resp.StatusCode))
	msg := cmp.Or(env.Message, detailText(env.Detail), env.Reason, byStatus)
	return &APIError{
		Fault:     &fault.Error{Code: code, Msg: msg, Details: env.Details, Retry: retryAfter(resp)},
		WireCode:  cmp.Or(env.Error, string(code)),
		Status:    resp.StatusCode,
		RequestID: cmp.Or(Text(env.RequestID), resp.Header.Get("X-Request-Id")),
		bare:      bare,
	}
}

// codeOfStatus picks the most general of the codes that the server would send with a status.
func codeOfStatus(status int) fault.Code {
	for _, code := range []fault.Code{fault.Unauthenticated, fault.Forbidden, fault.NotFound, fault.Conflict, fault.Gone, fault.TooLarge,
		fault.Incompatible, fault.RateLimited, fault.AdapterError, fault.Unavailable, fault.Timeout} {
		if transport.ClassOf(&fault.Error{Code: code}).Status == status {
			return code
		}
	}
	if status >= 400 && status < 500 {
		return fault.Invalid
	}
	return fault.Internal
}

// detailText words a "detail" member: a string, or a list of objects with loc and msg.
func detailText(raw json.RawMessage) string {
	var text string
	if json.Unmarshal(raw, &text) == nil {
		return text
	}
	var list []struct {
		Loc []any  `json:"loc"`
		Msg string `json:"msg"`
	}
	if json.Unmarshal(raw, &list) != nil {
		return string(raw)
	}
	parts := make([]string, 0, len(list))
	for _, item := range list {
		var loc []string
		for _, l := range item.Loc {
			loc = append(loc, fmt.Sprint(l))
		}
		parts = append(parts, strings.Join(loc, ".")+": "+item.Msg)
	}
	return strings.Join(parts, "; ")
}

func retryAfter(resp *http.Response) time.Duration {
	seconds, err := strconv.Atoi(resp.Header.Get("Retry-After"))
	if err != nil || seconds < 0 {
		return 0
	}
	return time.Duration(seconds) * time.Second
}
