package config

import (
	"errors"
	"fmt"

	"signalbox/appliance/kit/input"
)

// SizeLimit is the size at which history is deleted: one of the constants, or a Size in its own spelling.
type SizeLimit string

// The limits that are not a size.
const (
	LimitUnset SizeLimit = ""
	LimitAuto  SizeLimit = "auto"
	LimitOff   SizeLimit = "off"
)

// minSizeLimit also catches a number whose unit was forgotten.
const minSizeLimit = 8 * MiB

const sizeLimitRule = "auto, off, or a size of at least 8MiB, such as 20GiB"

// ParseSizeLimit reads any limit but LimitUnset.
func ParseSizeLimit(text string) (SizeLimit, error) {
	l := SizeLimit(text)
	n, err := input.Size(text)
	switch {
	case l == LimitAuto, l == LimitOff:
		return l, nil
	case errors.Is(err, input.ErrSizeComma):
		return "", err
	case n < minSizeLimit.Bytes():
		return "", fmt.Errorf("must be %s", sizeLimitRule)
	}
	return SizeLimit(Size(n).String()), nil
}

// Bytes is 0 for a limit that is not a size.
func (l SizeLimit) Bytes() int64 {
	n, _ := input.Size(string(l))
	return n
}

func sizeLimitValue(p *string) textValue {
	return textValue{p: p, text: "empty, " + sizeLimitRule, ok: func(text string) (err error) {
		if text != "" {
			_, err = ParseSizeLimit(text)
		}
		return err
	}}
}
