import LiveCodecs
import Protocols

/// The header fields of W3C Trace Context. Proxies add them, so no value is refused.
enum TraceFields {
    /// Several lines form a list, which is malformed.
    static let parent = Field(
        "traceparent",
        lenient { TraceContext(parent: $0.withoutSurroundingSpace) }
            .example("00-5e1f0c7a9b3d42e68c7d1a2b3c4d5e6f-1a2b3c4d5e6f7081-01"),
        "The W3C trace context that workers get with the jobs of this request. A malformed one is ignored."
    ).list()
    static let state = Field(
        "tracestate", lenient(TraceContext.storable).example("shop=1"),
        "Accompanies `traceparent`. Entries beyond \(TraceContext.maxStateBytes) bytes are dropped."
    ).list()
    static let all: [AnyField] = [parent, state]

    private static func lenient<Value>(_ parse: @escaping @Sendable (String) -> Value)
        -> FieldType<Value>
    {
        FieldType(FieldType.label.schema, "a string") { parse((try? $0.text()) ?? "") }
    }
}

extension RouteRequest {
    /// The request's own trace context, or else that of the batch or bulk around it.
    var trace: TraceContext? {
        let state = self[TraceFields.state]
        guard case var trace?? = self[TraceFields.parent] else { return outerTrace }
        if let state { trace.state = state }
        return trace
    }
}
