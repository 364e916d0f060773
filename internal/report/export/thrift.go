package export

import (
	"encoding/binary"
	"fmt"
)

// A thriftStruct is a Thrift struct, indexed by field number up to 15. Nil fields are absent.
type thriftStruct []any

// Type codes of Thrift's compact protocol.
const thriftI32, thriftI64, thriftBinary, thriftList, thriftStructure = 5, 6, 8, 9, 12

// appendTo appends s in the compact protocol.
func (s thriftStruct) appendTo(b []byte) []byte {
	last := 0
	for number, v := range s {
		if v != nil {
			code, value := thriftValue(v)
			b = append(append(b, byte(number-last)<<4|code), value...)
			last = number
		}
	}
	return append(b, 0)
}

// thriftValue returns the type code and the encoding of v.
func thriftValue(v any) (code byte, b []byte) {
	switch v := v.(type) {
	case int32:
		return thriftI32, binary.AppendVarint(nil, int64(v))
	case int64:
		return thriftI64, binary.AppendVarint(nil, v)
	case string:
		return thriftBinary, append(binary.AppendUvarint(nil, uint64(len(v))), v...)
	case thriftStruct:
		return thriftStructure, v.appendTo(nil)
	case []int32:
		return thriftList, thriftElements(v)
	case []string:
		return thriftList, thriftElements(v)
	case []thriftStruct:
		return thriftList, thriftElements(v)
	}
	panic(fmt.Sprintf("export: no Thrift type for %T", v))
}

func thriftElements[T any](list []T) []byte {
	var zero T
	code, _ := thriftValue(zero)
	b := []byte{byte(min(len(list), 15))<<4 | code}
	if len(list) >= 15 {
		b = binary.AppendUvarint(b, uint64(len(list)))
	}
	for _, v := range list {
		_, value := thriftValue(v)
		b = append(b, value...)
	}
	return b
}
