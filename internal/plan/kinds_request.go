package plan

// InjectedHeader marks a response that a request fault made up. Such a response is not the callee's answer, whatever
// its status.
const InjectedHeader = "Brownout-Injected"
