import Protocols
import SimNet

// Shorthand for register messages.

extension ServerMessage {
    static func registerValue(key: String, _ value: RegisterValue) -> ServerMessage {
        .answered(ServiceMessage(Registers.self, key, answer: .value(value), toQuery: true))
    }

    static func registerWritten(key: String, version: UInt64) -> ServerMessage {
        .answered(
            ServiceMessage(Registers.self, key, answer: .written(version: version), toQuery: false))
    }

    static func registerMismatch(key: String, _ value: RegisterValue) -> ServerMessage {
        .answered(ServiceMessage(Registers.self, key, answer: .mismatch(value), toQuery: false))
    }

    static func registerFailed(key: String, _ error: RequestError) -> ServerMessage {
        .serviceFailed(service: Registers.number, key: key, error)
    }
}

extension Operation {
    static func register(key: String, _ operation: RegisterOperation) -> Operation {
        .service(ServiceMessage(Registers.self, key, command: operation))
    }
}

extension Outcome {
    static func written(version: UInt64) -> Outcome {
        .answered(RegisterAnswer.written(version: version).encoded())
    }

    static func versionMismatch(_ value: RegisterValue) -> Outcome {
        .answered(RegisterAnswer.mismatch(value).encoded())
    }
}

extension ReplicatedState {
    func register(_ key: String) -> RegisterValue {
        services.state(of: Registers.self)![key]
    }
}
