package store

import (
	"crypto/sha256"
	"database/sql/driver"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"modernc.org/sqlite"
)

// scriptFunctions let migrations read what plain SQL cannot. Released scripts call them, so their results must never change.
var scriptFunctions = map[string]func(*sqlite.FunctionContext, []driver.Value) (driver.Value, error){
	"sha256":        sqlSHA256,
	"protobuf_text": sqlProtobufText,
}

const anyArguments = -1

func init() {
	for name, fn := range scriptFunctions {
		sqlite.MustRegisterScalarFunction(name, anyArguments, fn)
	}
}

// sqlSHA256 is sha256(blob).
func sqlSHA256(_ *sqlite.FunctionContext, args []driver.Value) (driver.Value, error) {
	data, _ := args[0].([]byte)
	sum := sha256.Sum256(data)
	return sum[:], nil
}

// sqlProtobufText is protobuf_text(message, number, ...): the string at a path of field numbers. It is empty if the message lacks the
// field or is damaged, so that one bad row cannot keep a database from opening.
func sqlProtobufText(_ *sqlite.FunctionContext, args []driver.Value) (driver.Value, error) {
	value, _ := args[0].([]byte)
	for _, arg := range args[1:] {
		number, ok := arg.(int64)
		if !ok {
			return nil, fmt.Errorf("protobuf_text: %v is no field number", arg)
		}
		value = protobufField(value, protowire.Number(number))
	}
	return string(value), nil
}

func protobufField(message []byte, want protowire.Number) []byte {
	for {
		number, kind, length := protowire.ConsumeField(message)
		if length < 0 {
			return nil
		}
		if number == want && kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(message[protowire.SizeTag(number):])
			return value
		}
		message = message[length:]
	}
}
