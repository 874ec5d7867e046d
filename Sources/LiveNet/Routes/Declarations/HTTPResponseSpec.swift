import Protocols

/// Describes one possible response of a route.
public struct HTTPResponseSpec: Sendable {
    let status: UInt16
    /// When this response is sent.
    let meaning: String
    let headers: Schema.Properties
    /// The schema of the body for each media type; empty if there is no body.
    private(set) var content: [(type: String, schema: Schema)]

    /// Without `body`, an error has a problem object, and a success has no body.
    public init(
        _ status: UInt16, _ meaning: String, _ body: Schema? = nil, headers: Schema.Properties = [:]
    ) {
        self.status = status
        self.meaning = meaning
        self.headers = headers
        content = body.map { [("application/json", $0)] } ?? []
        if status >= 400 { content = [("application/problem+json", HTTPProblem.schema)] }
    }

    /// A JSON object with status 200.
    public static func ok<Value>(
        _ meaning: String, _ shape: Shape<Value>, headers: Schema.Properties = [:]
    ) -> HTTPResponseSpec {
        HTTPResponseSpec(200, meaning, shape.schema, headers: headers)
    }

    /// Adds a media type that the body may have.
    public func with(_ type: String, _ schema: Schema = .string) -> HTTPResponseSpec {
        var spec = self
        spec.content.append((type, schema))
        return spec
    }

    var withoutBody: HTTPResponseSpec {
        var spec = self
        spec.content = []
        return spec
    }
}
