//go:build race

package storetest

import "signalbox/store/storetest/unwatched"

func init() { unwatched.Install() }
