"""A chat room of django-channels, on the layer in the argument. Exits with 0 if all holds."""

import asyncio
import os
import sys

from django.conf import settings

settings.configure(CHANNEL_LAYERS={"default": {
    "BACKEND": "channels_redis." + sys.argv[1],
    "CONFIG": {"hosts": [f"redis://127.0.0.1:{os.environ['PORT']}"]}}})

from asgiref.testing import ApplicationCommunicator  # noqa: E402
from channels.generic.websocket import AsyncWebsocketConsumer  # noqa: E402
from channels.layers import get_channel_layer  # noqa: E402


class Room(AsyncWebsocketConsumer):
    groups = ["room"]

    async def receive(self, text_data=None, bytes_data=None):
        await self.channel_layer.group_send("room", {"type": "said", "text": text_data})

    async def said(self, event):
        await self.send(event["text"])


async def chat():
    guests = [ApplicationCommunicator(Room.as_asgi(), {"type": "websocket"}) for _ in range(3)]
    for guest in guests:
        await guest.send_input({"type": "websocket.connect"})
        assert (await guest.receive_output(60))["type"] == "websocket.accept"
    for speaker in guests:
        lines = [f"line {number}" for number in range(20)]
        for line in lines:
            await speaker.send_input({"type": "websocket.receive", "text": line})
        for guest in guests:
            assert [(await guest.receive_output(60))["text"] for _ in lines] == lines


async def main():
    await chat()
    if "PAUSE" in os.environ:
        print("halfway", flush=True)
        await asyncio.to_thread(input)
        await asyncio.sleep(2)  # the Pub/Sub layer subscribes again a second after an error
        await chat()  # a consumer ends when its connection to Redis closes, and browsers reconnect
    await get_channel_layer().flush()
    os._exit(0)


asyncio.run(main())
