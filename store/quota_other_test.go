//go:build !linux

package store

import "errors"

func refuseWritesBeyond(_, _ uint32) error { return errors.ErrUnsupported }
