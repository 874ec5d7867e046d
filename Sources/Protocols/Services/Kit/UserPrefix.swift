/// Tells the users of one identity provider from those of another, who may have the same names.
///
/// With the prefix `partner:`, the provider's user `1001` is `partner:1001` in chat. As a caller, and so
/// in revocations and as the owner of images, that user remains `ISSUER/1001`.
public struct UserPrefix: Equatable, Sendable {
    public let text: String

    /// Changes no name.
    public static let empty = UserPrefix("")

    public init(_ text: String) { self.text = text }

    /// Compares bytes, as rooms do. The empty prefix begins no name.
    public func begins(_ name: String) -> Bool {
        !text.isEmpty && name.utf8.starts(with: text.utf8)
    }

    /// The name in chat of the provider's user.
    public func user(of subject: String) -> String { text + subject }

    /// The provider's name for a user in chat.
    ///
    /// For somebody else's user, the result begins with the prefix, which no subject may do. So it
    /// cannot be mistaken for one of the provider's own.
    public func subject(of user: String) -> String {
        guard begins(user) else { return text.isEmpty ? user : text + user }
        return String(decoding: user.utf8.dropFirst(text.utf8.count), as: UTF8.self)
    }
}
