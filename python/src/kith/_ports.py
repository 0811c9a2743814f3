"""Opens and closes the ports that a program serves."""

import contextlib
from typing import Literal

from ._checks import check_bytes
from ._connection import ConnectionHandler
from ._errors import KithError, ReplyTooLargeError, is_stop
from ._frames import CANCEL, MAX_MESSAGE, encode
from ._link import Link, LinkOperation
from ._values import Document, Handler, Message, Mode


class ServedPort(LinkOperation):
    """A port with any mode. The options are further arguments of the operation serve."""

    def __init__(self, link: Link, port: int, name: str, mode: Mode | Literal["stream"], options: Document) -> None:
        super().__init__(link)
        self.port, self.name = port, name
        self.mode: Mode | Literal["stream"] = mode
        self._options, self._is_any_number = options, port == 0
        self._is_served = False  # the node has answered serve in self.session

    def _encode(self, port: int) -> bytes:
        return encode("serve", port=port, name=self.name, mode=self.mode, spiffe_id=True, clients=True, **self._options)

    async def start(self) -> None:
        self._note(await self.open_lasting(self._encode(self.port)))

    def _note(self, result: Document) -> None:
        self.port, self._is_served = result.get("port", self.port), True

    async def restore(self) -> None:
        session, self._is_served = self.link.session, False
        try:
            self._note(await session.open(self, self._encode(self.port)))
        except KithError as error:
            if error.code != "EADDRINUSE" or not self._is_any_number or self.is_closed:
                raise
            self._note(await session.open(self, self._encode(0)))

    async def stop(self) -> None:
        """Returns when the port accepts nothing more."""
        session = self.session
        if not (session and session.is_open() and self._is_served):
            return self.close()
        self.link.lasting.pop(self, None)
        if self.mode == "send":  # cancel would drop the messages that the node has accepted
            try:
                await session.do("withdraw", serve=self.number)
            except KithError as error:
                if not is_stop(error):  # otherwise the port has ended with the node
                    raise
            return
        session.send(CANCEL, self.number)
        with contextlib.suppress(KithError):  # any answer follows the messages that were on their way
            await session.do("get", key="")
        session.operations.pop(self.number, None)
        self.is_closed = True


class MessagePort(ServedPort):
    """A port whose handler gets requests, one-way messages or unreliable messages."""

    def __init__(self, link: Link, port: int, name: str, mode: Mode, options: Document, handler: Handler) -> None:
        super().__init__(link, port, name, mode, options)
        self._handler = handler

    async def call(self, message: Message) -> bytes:
        """Returns the reply, which only a request has."""
        result = await self._handler(message)
        if result is None or self.mode != "request":
            return b""
        if len(reply := check_bytes("the handler's result", result)) > MAX_MESSAGE:
            raise ReplyTooLargeError(f"the reply has more than {MAX_MESSAGE} bytes")
        return reply


class Listener(ServedPort):
    """A port whose handler gets connections."""

    def __init__(self, link: Link, port: int, name: str, options: Document, handler: ConnectionHandler) -> None:
        super().__init__(link, port, name, "stream", options)
        self.handler = handler
