package history

import (
	"errors"
	"fmt"
	"math"
	"math/bits"
)

// validate returns an error if the operation is malformed. It applies to both file formats. A malformed operation must
// never reach a checker: if a missing outcome were treated as unknown, a stale read could pass.
func (op *Op) validate() error {
	if err := op.checkEnums(); err != nil {
		return err
	}
	if op.Value == nil && (op.Kind == Put || op.Kind == CAS || op.Kind == Append) {
		return fmt.Errorf("value: null, but a %s needs a value", op.Kind)
	}
	if op.Client < 0 {
		return fmt.Errorf("client: %d is negative", op.Client)
	}
	return op.checkTimes()
}

// checkEnums checks the fields that have a fixed set of values.
func (op *Op) checkEnums() error {
	if !op.Kind.KeyValue() && (op.Data == "" || op.Kind == "") {
		return fmt.Errorf("kind %q is not get, put, cas, append or delete", op.Kind)
	}
	switch op.Outcome {
	case OK, Fail, Unknown:
	default:
		return fmt.Errorf("outcome %q is not ok, fail or unknown", op.Outcome)
	}
	switch op.Phase {
	case "", Final, Preload, Audit, Background, Unchecked:
	default:
		return fmt.Errorf("phase %q is not %q, %q, %q, %q or %q",
			op.Phase, Final, Preload, Audit, Background, Unchecked)
	}
	return nil
}

func (op *Op) checkTimes() error {
	switch {
	case op.Call < 0 && op.Phase != Preload:
		// Due is not checked: it may be negative, because an operation that is due before the start is called at the
		// start.
		return fmt.Errorf("call_ns %d is negative", op.Call)
	case op.Return < op.Call:
		return fmt.Errorf("return_ns %d before call_ns %d", op.Return, op.Call)
	case op.Return == math.MaxInt64 && op.Outcome == OK:
		return errors.New("return_ns means never, but the outcome is ok")
	}
	return nil
}

// clearUnusedFields clears the fields that do not apply to the operation's kind and outcome, which are the fields that
// [AppendJSON] omits.
func (op *Op) clearUnusedFields() {
	if op.Kind == Get {
		op.Value = nil
	}
	if op.Kind != CAS {
		op.Expect = nil
	}
	if !hasResult(op.Kind, op.Outcome) {
		op.Result = nil
	}
	if op.Kind != CAS || op.Outcome != OK {
		op.Swapped = false
	}
}

// requiredFields are the fields that every line must have, and optionalFields are those that any line may have.
const (
	requiredFields = fieldOp | fieldClient | fieldKey | fieldKind | fieldOutcome | fieldDue | fieldCall | fieldReturn | fieldNode
	optionalFields = fieldPhase | fieldError | fieldResent | fieldData
)

// validateFields returns an error if a line lacks a field, has a field that is not allowed, or holds a malformed
// operation. seen is the set of the line's fields.
func validateFields(op *Op, seen int) error {
	if lacks := requiredFields &^ seen; lacks != 0 {
		return missingFieldError(lacks)
	}
	if err := op.checkEnums(); err != nil {
		return err
	}
	required := requiredFields
	allowed := optionalFields
	switch op.Kind {
	case Put, Append:
		required |= fieldValue
	case CAS:
		required |= fieldValue | fieldExpect
	case Get:
	default:
		allowed |= fieldValue
	}
	if hasResult(op.Kind, op.Outcome) {
		required |= fieldResult
		if op.Kind == CAS {
			required |= fieldSwapped
		}
	}
	if lacks := required &^ seen; lacks != 0 {
		return missingFieldError(lacks)
	}
	if extra := nonNullFields(op, seen) &^ (required | allowed); extra != 0 {
		return fmt.Errorf("field %q is not allowed in a %s with outcome %s", firstFieldName(extra), op.Kind, op.Outcome)
	}
	// An empty optional string has only one valid encoding, which is to omit the field as encoding/json does.
	if (seen&fieldPhase != 0 && op.Phase == "") || (seen&fieldError != 0 && op.Error == "") {
		return errors.New("phase and error must be omitted when empty")
	}
	return op.validate()
}

// nonNullFields returns seen without the fields that are null or false. Other tools write those values for fields that
// do not apply.
func nonNullFields(op *Op, seen int) int {
	if op.Value == nil {
		seen &^= fieldValue
	}
	if op.Expect == nil {
		seen &^= fieldExpect
	}
	if op.Result == nil {
		seen &^= fieldResult
	}
	if !op.Swapped {
		seen &^= fieldSwapped
	}
	return seen
}

func missingFieldError(fields int) error {
	return fmt.Errorf("field %q is missing", firstFieldName(fields))
}

func firstFieldName(fields int) string { return fieldNames[bits.TrailingZeros(uint(fields))] }
