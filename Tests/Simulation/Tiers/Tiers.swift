import Foundation
import Testing

/// Which tests run. `make test` selects the quick ones with `TEST_TIER=quick`.
public enum Tier: Sendable {
    case quick, all

    public static let current: Tier =
        ProcessInfo.processInfo.environment["TEST_TIER"] == "quick" ? .quick : .all

    /// Chooses the arguments or the seeds of a test that is cheap only for some of them.
    public static func choose<Value>(quick: Value, all: Value) -> Value {
        current == .quick ? quick : all
    }
}

extension Trait where Self == ConditionTrait {
    /// Leaves a test or a suite to `make test-all` and `swift test`, because it is slow in the quick
    /// build, or runs a program that `make test` does not install.
    public static var long: Self { .enabled(if: Tier.current == .all, "it is a long test") }
}
